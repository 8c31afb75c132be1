import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.PulsarClientException;
import org.apache.pulsar.client.api.SizeUnit;
import org.apache.pulsar.client.api.SubscriptionInitialPosition;

/**
 * Produces and consumes on behalf of a test, which connects to it. traffic.Relay describes the protocol.
 *
 * <p>Arguments: URL PORT. It exits when the test disconnects.
 */
public class Relay {
    private static final Pattern REMOTE = Pattern.compile("R:[^/]*/([0-9.]+):");
    private static final Map<String, Producer<byte[]>> PRODUCERS = new ConcurrentHashMap<>();
    private static final List<Callable<Object>> OPENING = new ArrayList<>();
    private static final Map<String, String> CONNECTIONS = new HashMap<>();
    private static PrintWriter events;

    public static void main(String[] args) {
        try (ServerSocket server = new ServerSocket(Integer.parseInt(args[1])); Socket test = server.accept();
                PulsarClient producing = client(args[0]); PulsarClient consuming = client(args[0])) {
            test.setTcpNoDelay(true);
            events = new PrintWriter(test.getOutputStream(), true);
            BufferedReader commands = new BufferedReader(new InputStreamReader(test.getInputStream()));
            for (String line = commands.readLine(); line != null; line = commands.readLine()) {
                String[] words = line.split(" ");
                switch (words[0]) {
                    case "open" -> OPENING.add(() -> open(producing, consuming, words[1], words[2]));
                    case "start" -> start();
                    case "send" -> send(words[1], Long.parseLong(words[2]), Integer.parseInt(words[3]));
                    default -> throw new IllegalArgumentException("unknown command: " + line);
                }
            }
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    /** Without a memory limit, a send neither blocks the other topics nor fails. */
    private static PulsarClient client(String url) throws PulsarClientException {
        return PulsarClient.builder().serviceUrl(url).memoryLimit(0, SizeUnit.BYTES)
                .statsInterval(0, TimeUnit.SECONDS).ioThreads(1).listenerThreads(1).build();
    }

    private static Object open(PulsarClient producing, PulsarClient consuming, String topic, String name)
            throws Exception {
        Retry.call(() -> consuming.newConsumer().topic(name).subscriptionName("traffic-0")
                .subscriptionInitialPosition(SubscriptionInitialPosition.Earliest)
                .messageListener((consumer, message) -> {
                    events.println("received " + topic + " " + ByteBuffer.wrap(message.getData()).getLong());
                    consumer.acknowledgeAsync(message);
                }).subscribe());
        return PRODUCERS.put(topic, Retry.call(() -> producing.newProducer().topic(name).enableBatching(false)
                .sendTimeout(0, TimeUnit.SECONDS).maxPendingMessages(1_000_000).create()));
    }

    private static void start() throws Exception {
        for (Future<Object> opened : Executors.newFixedThreadPool(8).invokeAll(OPENING)) {
            opened.get();
        }
        events.println("ready");
        Executors.newSingleThreadScheduledExecutor().scheduleWithFixedDelay(
                () -> PRODUCERS.forEach(Relay::reportBroker), 0, 200, TimeUnit.MILLISECONDS);
    }

    /** The client's API does not tell where a producer is connected, but its implementation does. */
    private static void reportBroker(String topic, Producer<byte[]> producer) {
        try {
            String connection = (String) producer.getClass().getMethod("getConnectionId").invoke(producer);
            if (connection == null || connection.equals(CONNECTIONS.put(topic, connection))) {
                return;
            }
            Matcher remote = REMOTE.matcher(connection);
            if (remote.find()) {
                events.println("broker " + topic + " " + remote.group(1));
            }
        } catch (ReflectiveOperationException e) {
            e.printStackTrace();
            System.exit(1);
        }
    }

    private static void send(String topic, long seq, int size) {
        PRODUCERS.get(topic).sendAsync(ByteBuffer.allocate(size).putLong(seq).array()).whenComplete((id, error) -> {
            if (error != null) {
                System.out.println("message " + seq + " of topic " + topic + ": " + error);
            }
            events.println((error == null ? "sent " : "failed ") + topic + " " + seq);
        });
    }
}
