import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.Schema;
import org.apache.pulsar.client.api.SubscriptionType;

/**
 * Sends two messages a second to each of some topics and consumes them, with the client's default timeouts. Its
 * arguments are the service URL and pairs of a topic and a subscription type. Every second it prints "stream TOPIC
 * STORED DELIVERED": how many messages were acknowledged to the producer, and how many of those arrived without a gap.
 */
public class Streams {
    static class Stream {
        final Queue<String> awaited = new ArrayDeque<>();
        final Set<String> received = new HashSet<>();
        Producer<String> producer;
        int stored;

        synchronized void stored(String id) {
            stored++;
            awaited.add(id);
        }

        synchronized void received(String id) {
            received.add(id);
        }

        synchronized String progress() {
            while (received.remove(awaited.peek())) {
                awaited.remove();
            }
            return "stream " + producer.getTopic() + " " + stored + " " + (stored - awaited.size());
        }
    }

    public static void main(String[] args) throws Exception {
        PulsarClient client = PulsarClient.builder().serviceUrl(args[0]).build();
        List<Stream> streams = new ArrayList<>();
        for (int i = 1; i < args.length; i += 2) {
            Stream stream = new Stream();
            String topic = args[i];
            SubscriptionType type = SubscriptionType.valueOf(args[i + 1]);
            Retry.call(() -> client.newConsumer(Schema.STRING).topic(topic).subscriptionName("s").subscriptionType(type)
                    .messageListener((consumer, message) -> {
                        stream.received(message.getValue());
                        consumer.acknowledgeAsync(message);
                    }).subscribe());
            stream.producer = Retry.call(() -> client.newProducer(Schema.STRING).topic(topic).create());
            streams.add(stream);
        }
        for (long n = 0; ; n++, Thread.sleep(500)) {
            String id = Long.toString(n);
            for (Stream stream : streams) {
                stream.producer.newMessage().key(id).value(id).sendAsync().thenRun(() -> stream.stored(id));
                if (n % 2 == 0) {
                    System.out.println(stream.progress());
                }
            }
        }
    }
}
