import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.PulsarClientException;

/**
 * Sends numbered messages with the client's default settings, and audits their delivery. One instance audits one
 * topic; the harness copies a single class file.
 *
 * <p>Arguments: URL TOPIC... It prints "flowing" once every topic has delivered a message, and counts downtime from
 * when /tool/begin exists, with a "stall MILLIS" line for each. When /tool/stop exists, it prints one
 * "audit JSON" line per topic.
 */
public class AuditFaults {
    private static final long INTERVAL_MILLIS = 500;
    private static final long MIN_DOWNTIME_MILLIS = 1000;
    private static final long DRAIN_MILLIS = 90_000;

    private final String topic;
    private final BitSet acknowledged = new BitSet();
    private final BitSet received = new BitSet();
    private Producer<byte[]> producer;
    private int pending;
    private int failed;
    private long lastMillis;
    private long downtimeMillis;
    private boolean counting;

    private AuditFaults(String topic) {
        this.topic = topic;
    }

    private void open(PulsarClient client) throws Exception {
        Retry.call(() -> client.newConsumer().topic(topic).subscriptionName("java")
                .messageListener((consumer, message) -> {
            receive(ByteBuffer.wrap(message.getData()).getInt());
            consumer.acknowledgeAsync(message);
        }).subscribe());
        producer = Retry.call(() -> client.newProducer().topic(topic).create());
    }

    private void send(int number) {
        synchronized (this) {
            pending++;
        }
        producer.sendAsync(ByteBuffer.allocate(4).putInt(number).array()).whenComplete((id, e) -> sent(number, e));
    }

    private synchronized void sent(int number, Throwable error) {
        pending--;
        if (error == null) {
            acknowledged.set(number);
        } else {
            failed++;
        }
    }

    private synchronized void receive(int number) {
        received.set(number);
        count(counting);
    }

    /** Adds the stall that ends now to the downtime, and says whether the next one counts. */
    private synchronized void count(boolean next) {
        long now = System.nanoTime() / 1_000_000;
        long stall = now - lastMillis - INTERVAL_MILLIS;
        if (counting && stall >= MIN_DOWNTIME_MILLIS) {
            downtimeMillis += stall;
            System.out.println("stall " + stall);
        }
        lastMillis = now;
        counting = next;
    }

    private synchronized BitSet missing() {
        BitSet missing = (BitSet) acknowledged.clone();
        missing.andNot(received);
        return missing;
    }

    private synchronized boolean flowing() {
        return !received.isEmpty();
    }

    private synchronized boolean complete() {
        return pending == 0 && missing().isEmpty();
    }

    /** Returns the numbers in the subscription's backlog, which it reads up to a marker that it appends. */
    private BitSet backlog(PulsarClient client) throws Exception {
        BitSet held = new BitSet();
        try (Consumer<byte[]> consumer = client.newConsumer().topic(topic).subscriptionName("java").subscribe();
                Producer<byte[]> marker = client.newProducer().topic(topic).create()) {
            marker.send(new byte[1]);
            while (true) {
                Message<byte[]> message = consumer.receive(60, TimeUnit.SECONDS);
                if (message == null) {
                    throw new PulsarClientException(topic + ": the marker did not arrive");
                }
                if (message.getData().length == 1) {
                    return held;
                }
                held.set(ByteBuffer.wrap(message.getData()).getInt());
            }
        }
    }

    private String json(PulsarClient client) throws Exception {
        BitSet lost = missing();
        int missing = lost.cardinality();
        if (missing > 0) {
            lost.andNot(Retry.call(() -> backlog(client)));
        }
        synchronized (this) {
            return String.format("{\"topic\":\"%s\",\"acknowledged\":%d,\"failed\":%d,\"lost\":%d,\"undelivered\":%d,"
                    + "\"downtimeMillis\":%d}", topic, acknowledged.cardinality(), failed, lost.cardinality(),
                    missing - lost.cardinality(), downtimeMillis);
        }
    }

    private static PulsarClient connect(String url) throws PulsarClientException {
        return PulsarClient.builder().serviceUrl(url).statsInterval(0, TimeUnit.SECONDS).ioThreads(1)
                .listenerThreads(1).build();
    }

    public static void main(String[] args) {
        try {
            run(args[0], List.of(args).subList(1, args.length));
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    private static void run(String url, List<String> topics) throws Exception {
        PulsarClient client = connect(url);
        List<AuditFaults> audits = new ArrayList<>();
        for (String topic : topics) {
            AuditFaults audit = new AuditFaults(topic);
            audit.open(client);
            audits.add(audit);
        }
        boolean flowing = false;
        boolean begun = false;
        for (int number = 0; !Files.exists(Path.of("/tool/stop")); number++) {
            for (AuditFaults audit : audits) {
                audit.send(number);
            }
            Thread.sleep(INTERVAL_MILLIS);
            if (!flowing && audits.stream().allMatch(AuditFaults::flowing)) {
                flowing = true;
                System.out.println("flowing");
            }
            if (!begun && Files.exists(Path.of("/tool/begin"))) {
                begun = true;
                audits.forEach(audit -> audit.count(true));
            }
        }
        audits.forEach(audit -> audit.count(false));
        long deadline = System.currentTimeMillis() + DRAIN_MILLIS;
        while (System.currentTimeMillis() < deadline && !audits.stream().allMatch(AuditFaults::complete)) {
            Thread.sleep(100);
        }
        client.shutdown();
        try (PulsarClient auditor = connect(url)) {
            for (AuditFaults audit : audits) {
                System.out.println("audit " + audit.json(auditor));
            }
        }
    }
}
