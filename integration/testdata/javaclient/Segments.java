import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import org.apache.pulsar.client.api.v5.Checkpoint;
import org.apache.pulsar.client.api.v5.Producer;
import org.apache.pulsar.client.api.v5.PulsarClient;
import org.apache.pulsar.client.api.v5.schema.Schema;

/**
 * Clients of scalable topics (Pulsar 5) that lag for as long as a test wants.
 *
 * <p>Arguments: URL PORT. The first line for a topic on that port connects its producer, and its stream, queue and
 * checkpoint consumer. "TOPIC send N" sends N further messages, and is answered with the number sent so far. "TOPIC
 * stream", "TOPIC queue" and "TOPIC checkpoint" read until that consumer has them all or gets no more, and are answered
 * with the number of distinct messages that it has.
 */
public class Segments {
    static final Duration PATIENCE = Duration.ofSeconds(20);

    static final class Topic {
        final Producer<byte[]> producer;
        final Map<String, Callable<byte[]>> consumers = new HashMap<>();
        final Map<String, BitSet> received = new HashMap<>();
        int sent;

        Topic(PulsarClient client, String name) throws Exception {
            var stream = client.newStreamConsumer(Schema.bytes()).topic(name).subscriptionName("stream").subscribe();
            var queue = client.newQueueConsumer(Schema.bytes()).topic(name).subscriptionName("queue").subscribe();
            var checkpoint = client.newCheckpointConsumer(Schema.bytes()).topic(name)
                    .startPosition(Checkpoint.earliest()).create();
            consumers.put("stream", () -> {
                var message = stream.receive(PATIENCE);
                if (message == null) {
                    return null;
                }
                stream.acknowledgeCumulative(message.id());
                return message.value();
            });
            consumers.put("queue", () -> {
                var message = queue.receive(PATIENCE);
                if (message == null) {
                    return null;
                }
                queue.acknowledge(message.id());
                return message.value();
            });
            consumers.put("checkpoint", () -> {
                var message = checkpoint.receive(PATIENCE);
                return message == null ? null : message.value();
            });
            producer = client.newProducer(Schema.bytes()).topic(name).create();
        }

        int send(int count) {
            var sends = new ArrayList<CompletableFuture<?>>();
            for (int end = sent + count; sent < end; sent++) {
                sends.add(producer.async().newMessage().key("k" + sent % 64)
                        .value(Integer.toString(sent).getBytes()).send());
                if (sends.size() == 50 || sent == end - 1) { // so that the messages fill many entries
                    sends.forEach(CompletableFuture::join);
                    sends.clear();
                }
            }
            return sent;
        }

        int read(String consumer) throws Exception {
            BitSet numbers = received.computeIfAbsent(consumer, name -> new BitSet());
            for (byte[] text; numbers.cardinality() < sent && (text = consumers.get(consumer).call()) != null; ) {
                numbers.set(Integer.parseInt(new String(text)));
            }
            return numbers.cardinality();
        }
    }

    public static void main(String[] args) throws Exception {
        Map<String, Topic> topics = new HashMap<>();
        try (PulsarClient client = PulsarClient.builder().serviceUrl(args[0]).build();
                ServerSocket server = new ServerSocket(Integer.parseInt(args[1]));
                Socket test = server.accept()) {
            PrintWriter answers = new PrintWriter(test.getOutputStream(), true);
            BufferedReader commands = new BufferedReader(new InputStreamReader(test.getInputStream()));
            for (String line = commands.readLine(); line != null; line = commands.readLine()) {
                String[] words = line.split(" ");
                if (!topics.containsKey(words[0])) {
                    topics.put(words[0], new Topic(client, words[0]));
                }
                Topic topic = topics.get(words[0]);
                answers.println(words[1].equals("send") ? topic.send(Integer.parseInt(words[2])) : topic.read(words[1]));
            }
        }
    }
}
