import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.concurrent.Callable;
import java.util.concurrent.locks.LockSupport;
import org.apache.pulsar.client.api.v5.Checkpoint;
import org.apache.pulsar.client.api.v5.Producer;
import org.apache.pulsar.client.api.v5.PulsarClient;
import org.apache.pulsar.client.api.v5.schema.Schema;

/**
 * Clients of scalable topics (Pulsar 5), with default settings.
 *
 * <p>Arguments: URL PORT. Each line on that port is one of these commands, and is answered with the topic's counts in
 * JSON. A consumer's name ends with its kind: stream, queue or checkpoint.
 *
 * <pre>
 * TOPIC send RATE BYTES KEYS         send on that schedule from now on
 * TOPIC open|close|hold|resume NAME  connect or disconnect a consumer, or make it lag or read again
 * TOPIC report
 * </pre>
 */
public class Segments {
    static final Duration POLL = Duration.ofMillis(200);
    static final Map<String, PulsarClient> CLIENTS = new HashMap<>();
    static String url;

    /** Producers and each kind of consumer have their own connections, as separate applications do. */
    static PulsarClient client(String role) throws Exception {
        if (!CLIENTS.containsKey(role)) {
            CLIENTS.put(role, PulsarClient.builder().serviceUrl(url).build());
        }
        return CLIENTS.get(role);
    }

    /** Repeats a step in a new thread until it returns false. */
    static Thread repeat(Callable<Boolean> step) {
        Thread thread = new Thread(() -> {
            for (boolean again = true; again; ) {
                try {
                    again = step.call();
                } catch (Exception e) {
                    System.out.println(Instant.now() + " " + e);
                    LockSupport.parkNanos(POLL.toNanos());
                }
            }
        });
        thread.setDaemon(true);
        thread.start();
        return thread;
    }

    static final class Consumer {
        final BitSet received = new BitSet();
        int duplicates;
        volatile boolean held;
        volatile boolean open;
        AutoCloseable connection;
        Thread thread;

        void open(String topic, String name) throws Exception {
            Callable<byte[]> next;
            if (name.endsWith("stream")) {
                var stream = client("stream").newStreamConsumer(Schema.bytes()).topic(topic).subscriptionName(name)
                        .subscribe();
                connection = stream;
                next = () -> {
                    var message = stream.receive(POLL);
                    if (message == null) {
                        return null;
                    }
                    stream.acknowledgeCumulative(message.id());
                    return message.value();
                };
            } else if (name.endsWith("queue")) {
                var queue = client("queue").newQueueConsumer(Schema.bytes()).topic(topic).subscriptionName(name)
                        .subscribe();
                connection = queue;
                next = () -> {
                    var message = queue.receive(POLL);
                    if (message == null) {
                        return null;
                    }
                    queue.acknowledge(message.id());
                    return message.value();
                };
            } else {
                var checkpoint = client("checkpoint").newCheckpointConsumer(Schema.bytes()).topic(topic)
                        .startPosition(Checkpoint.earliest()).create();
                connection = checkpoint;
                next = () -> {
                    var message = checkpoint.receive(POLL);
                    return message == null ? null : message.value();
                };
            }
            open = true;
            thread = repeat(() -> {
                if (held) {
                    Thread.sleep(POLL.toMillis());
                } else {
                    count(next.call());
                }
                return open;
            });
        }

        synchronized void count(byte[] payload) {
            if (payload != null) {
                int number = ByteBuffer.wrap(payload).getInt();
                duplicates += received.get(number) ? 1 : 0;
                received.set(number);
            }
        }

        void close() throws Exception {
            open = false;
            thread.join();
            connection.close();
        }
    }

    static final class Topic {
        final Producer<byte[]> producer;
        final Map<String, Consumer> consumers = new HashMap<>();
        final List<Long> due = new ArrayList<>(); // when each message was to be sent, in milliseconds
        final BitSet stored = new BitSet();
        final BitSet failed = new BitSet();
        volatile double rate;
        volatile int bytes;
        volatile int keys;
        double next = System.currentTimeMillis();

        Topic(String name) throws Exception {
            producer = client("producer").newProducer(Schema.bytes()).topic(name).create();
            repeat(this::sendDue);
        }

        boolean sendDue() throws InterruptedException {
            Thread.sleep(25);
            long now = System.currentTimeMillis();
            double perSecond = rate;
            if (perSecond == 0) {
                next = now;
            }
            for (; next < now; next += 1000 / perSecond) {
                int number = schedule((long) next);
                producer.async().newMessage().key("k" + number % keys)
                        .value(ByteBuffer.allocate(bytes).putInt(number).array()).send()
                        .whenComplete((id, error) -> answered(number, error == null));
            }
            return true;
        }

        synchronized int schedule(long at) {
            due.add(at);
            return due.size() - 1;
        }

        synchronized void answered(int number, boolean ok) {
            (ok ? stored : failed).set(number);
        }

        synchronized String report() {
            var all = new StringJoiner(",");
            consumers.forEach((name, consumer) -> {
                BitSet missing = (BitSet) stored.clone();
                BitSet settled = (BitSet) failed.clone();
                synchronized (consumer) {
                    missing.andNot(consumer.received);
                    settled.or(consumer.received);
                    int oldest = settled.nextClearBit(0);
                    long wait = oldest < due.size() ? System.currentTimeMillis() - due.get(oldest) : 0;
                    all.add("\"%s\":{\"missing\":%d,\"duplicates\":%d,\"waitMillis\":%d}"
                            .formatted(name, missing.cardinality(), consumer.duplicates, wait));
                }
            });
            return "{\"sent\":%d,\"stored\":%d,\"failed\":%d,\"consumers\":{%s}}"
                    .formatted(due.size(), stored.cardinality(), failed.cardinality(), all);
        }

        void obey(String[] words) throws Exception {
            switch (words[1]) {
                case "send" -> {
                    bytes = Integer.parseInt(words[3]);
                    keys = Integer.parseInt(words[4]);
                    rate = Double.parseDouble(words[2]);
                }
                case "open" -> consumers.computeIfAbsent(words[2], name -> new Consumer()).open(words[0], words[2]);
                case "close" -> consumers.get(words[2]).close();
                case "hold" -> consumers.get(words[2]).held = true;
                case "resume" -> consumers.get(words[2]).held = false;
                case "report" -> { }
                default -> throw new IllegalArgumentException(words[1]);
            }
        }
    }

    public static void main(String[] args) throws Exception {
        url = args[0];
        Map<String, Topic> topics = new HashMap<>();
        try (ServerSocket server = new ServerSocket(Integer.parseInt(args[1])); Socket test = server.accept()) {
            PrintWriter answers = new PrintWriter(test.getOutputStream(), true);
            BufferedReader commands = new BufferedReader(new InputStreamReader(test.getInputStream()));
            for (String line = commands.readLine(); line != null; line = commands.readLine()) {
                String[] words = line.split(" ");
                if (!topics.containsKey(words[0])) {
                    topics.put(words[0], new Topic(words[0]));
                }
                topics.get(words[0]).obey(words);
                answers.println(topics.get(words[0]).report());
            }
        }
    }
}
