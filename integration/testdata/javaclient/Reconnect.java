import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.ClientBuilder;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;

/**
 * Sends a message to each of some topics twice a second, and prints "received TOPIC UNIX_MILLIS" for each that arrives.
 * Each topic has a client of its own.
 *
 * <p>Arguments: URL, then TOPIC,KEEP_ALIVE,CONNECTION_TIMEOUT,MAX_BACKOFF for each topic, in seconds; 0 is the default.
 */
public class Reconnect {
    private static Producer<byte[]> open(String url, String[] fields) throws Exception {
        String topic = fields[0];
        int keepAlive = Integer.parseInt(fields[1]);
        int timeout = Integer.parseInt(fields[2]);
        int backoff = Integer.parseInt(fields[3]);
        ClientBuilder builder = PulsarClient.builder().serviceUrl(url).statsInterval(0, TimeUnit.SECONDS).ioThreads(1)
                .listenerThreads(1);
        if (keepAlive > 0) {
            builder.keepAliveInterval(keepAlive, TimeUnit.SECONDS);
        }
        if (timeout > 0) {
            builder.connectionTimeout(timeout, TimeUnit.SECONDS);
        }
        if (backoff > 0) {
            builder.maxBackoffInterval(backoff, TimeUnit.SECONDS);
        }
        PulsarClient client = builder.build();
        Retry.call(() -> client.newConsumer().topic(topic).subscriptionName("s").messageListener((consumer, message) -> {
            System.out.println("received " + topic + " " + System.currentTimeMillis());
            consumer.acknowledgeAsync(message);
        }).subscribe());
        return Retry.call(() -> client.newProducer().topic(topic).create());
    }

    public static void main(String[] args) {
        try {
            List<Producer<byte[]>> producers = new ArrayList<>();
            for (int i = 1; i < args.length; i++) {
                producers.add(open(args[0], args[i].split(",")));
            }
            while (true) {
                producers.forEach(producer -> producer.sendAsync(new byte[1]));
                Thread.sleep(500);
            }
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
    }
}
