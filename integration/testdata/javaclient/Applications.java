import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.StringJoiner;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.pulsar.client.api.BatcherBuilder;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.SizeUnit;
import org.apache.pulsar.client.api.SubscriptionInitialPosition;
import org.apache.pulsar.client.api.SubscriptionType;
import org.apache.pulsar.client.api.TypedMessageBuilder;
import org.apache.pulsar.client.api.transaction.Transaction;

/**
 * Runs applications that each have a client, a partitioned topic and one subscription. Producers send on a fixed
 * schedule, and waits count from the scheduled time, less any deliberate delay.
 *
 * <p>Arguments: URL PORT. A test connects to the port, and gets one line in answer to each command. The program exits
 * when the test disconnects, and on any error. Times are in milliseconds, and rates in messages per second.
 *
 * <pre>
 * open APP TOPIC TYPE CONSUMERS SIZE GROUP BATCHED TRANSACTIONAL PARTITION...
 * start                 connects all applications
 * rates RATE...         of all partitions, in the order in which they were opened
 * schedule APP N UNTIL  one message in N (0 = none) is for delivery at a Unix time, but after 10s at the earliest
 * pace APP RATE         limits each consumer (0 = no limit)
 * stall APP BOOLEAN     stops or resumes the first consumer
 * commit APP PERIOD     produces in transactions of that length (0 = without transactions)
 * report                answers with a JSON array that has an object for each partition
 * </pre>
 */
public class Applications {
    private static final Pattern REMOTE = Pattern.compile("R:[^/]*/([0-9.]+):");
    private static final int TICK_MILLIS = 10;
    private static final int LEAST_DELAY_MILLIS = 10_000;
    /** Brokers release scheduled messages in steps of delayedDeliveryTickTimeMillis. */
    private static final int DELAY_PRECISION_MILLIS = 1000;
    /** A producer with so many unconfirmed bytes falls behind its schedule, which bounds the memory. */
    private static final int WINDOW_BYTES = 3 << 20;
    private static final int KEYS = 64;
    private static final long NEVER = Long.MAX_VALUE;

    private static final Map<String, Application> APPLICATIONS = new LinkedHashMap<>();
    private static final List<Partition> PARTITIONS = new CopyOnWriteArrayList<>();

    public static void main(String[] args) {
        try (ServerSocket server = new ServerSocket(Integer.parseInt(args[1])); Socket test = server.accept()) {
            test.setTcpNoDelay(true);
            PrintWriter answers = new PrintWriter(test.getOutputStream(), true);
            BufferedReader commands = new BufferedReader(new InputStreamReader(test.getInputStream()));
            for (String line = commands.readLine(); line != null; line = commands.readLine()) {
                answers.println(execute(args[0], line.split(" ")));
            }
        } catch (Exception e) {
            exit(e);
        }
        System.exit(0);
    }

    private static String execute(String url, String[] words) throws Exception {
        Application application = words.length > 1 ? APPLICATIONS.get(words[1]) : null;
        switch (words[0]) {
            case "open" -> APPLICATIONS.put(words[1], new Application(words));
            case "start" -> start(url);
            case "rates" -> {
                for (Partition partition : PARTITIONS) {
                    partition.rate = Double.parseDouble(words[1 + partition.index]);
                }
            }
            case "schedule" -> {
                application.deliverAt = Long.parseLong(words[3]);
                application.scheduleEvery = Integer.parseInt(words[2]);
            }
            case "pace" -> application.pace = Double.parseDouble(words[2]);
            case "stall" -> application.stalled = Boolean.parseBoolean(words[2]);
            case "commit" -> application.commitMillis = Long.parseLong(words[2]);
            case "report" -> {
                StringJoiner report = new StringJoiner(",", "[", "]");
                for (Partition partition : PARTITIONS) {
                    report.add(partition.report());
                }
                return report.toString();
            }
            default -> throw new IllegalArgumentException("unknown command: " + words[0]);
        }
        return "ok";
    }

    private static void start(String url) throws Exception {
        List<Callable<Object>> connecting = new ArrayList<>();
        APPLICATIONS.values().forEach(application -> connecting.add(() -> application.connect(url)));
        for (Future<Object> connected : Executors.newCachedThreadPool().invokeAll(connecting)) {
            connected.get();
        }
        repeat(() -> {
            PARTITIONS.forEach(Partition::advance);
            Thread.sleep(TICK_MILLIS);
        });
    }

    private interface Step {
        void run() throws Exception;
    }

    /** Repeats a step in a thread of its own until the program exits. */
    private static void repeat(Step step) {
        new Thread(() -> {
            try {
                while (true) {
                    step.run();
                }
            } catch (Throwable e) {
                exit(e);
            }
        }).start();
    }

    private static void exit(Throwable cause) {
        cause.printStackTrace();
        System.exit(1);
    }

    private static long now() {
        return System.currentTimeMillis();
    }

    /** A transaction and its outcome. */
    private static class Commit {
        final long begun = now();
        final Transaction transaction;
        volatile long requested = NEVER;
        volatile boolean done;
        volatile boolean failed;

        Commit(PulsarClient client) throws Exception {
            transaction = client.newTransaction().withTransactionTimeout(2, TimeUnit.MINUTES).build().get();
        }

        void execute() throws InterruptedException {
            requested = now();
            try {
                transaction.commit().get();
                done = true;
            } catch (ExecutionException e) {
                System.out.println("committing " + transaction.getTxnID() + ": " + e);
                failed = true;
            }
        }
    }

    /** A message from its scheduled time until it is both confirmed and received. */
    private static class Outstanding {
        final long sequence;
        final long due;
        volatile long deliveryDue;
        volatile Commit commit;
        volatile boolean confirmed;
        volatile boolean received;

        Outstanding(long sequence, long due) {
            this.sequence = sequence;
            this.due = due;
            deliveryDue = due;
        }

        long deliveryWait(long now) {
            return now - (commit == null ? deliveryDue : commit.requested);
        }

        boolean acknowledged() {
            return confirmed && (commit == null || commit.done);
        }
    }

    private static class Application {
        final String topic;
        final SubscriptionType type;
        final int consumers;
        final int size;
        final int group;
        final boolean batched;
        final boolean transactional;
        final Map<String, Partition> partitions = new LinkedHashMap<>();
        PulsarClient client;
        /** Guarded by this, so that no message joins a transaction that is being committed. */
        Commit open;
        volatile int scheduleEvery;
        volatile long deliverAt;
        volatile double pace;
        volatile boolean stalled;
        volatile long commitMillis;

        Application(String[] words) {
            topic = words[2];
            type = SubscriptionType.valueOf(words[3]);
            consumers = Integer.parseInt(words[4]);
            size = Integer.parseInt(words[5]);
            group = Integer.parseInt(words[6]);
            batched = Boolean.parseBoolean(words[7]);
            transactional = Boolean.parseBoolean(words[8]);
            for (String name : Arrays.copyOfRange(words, 9, words.length)) {
                Partition partition = new Partition(this, PARTITIONS.size());
                partitions.put(name, partition);
                PARTITIONS.add(partition);
            }
        }

        Object connect(String url) throws Exception {
            client = Retry.call(() -> PulsarClient.builder().serviceUrl(url).memoryLimit(0, SizeUnit.BYTES)
                    .statsInterval(0, TimeUnit.SECONDS).ioThreads(1).listenerThreads(1)
                    .enableTransaction(transactional).build());
            for (int i = 0; i < consumers; i++) {
                consume(i == 0, Retry.call(() -> client.newConsumer().topic(topic).subscriptionName("main")
                        .subscriptionType(type).subscriptionInitialPosition(SubscriptionInitialPosition.Earliest)
                        .subscribe()));
            }
            BatcherBuilder batcher =
                    type == SubscriptionType.Key_Shared ? BatcherBuilder.KEY_BASED : BatcherBuilder.DEFAULT;
            for (Map.Entry<String, Partition> partition : partitions.entrySet()) {
                partition.getValue().producer = Retry.call(() -> client.newProducer().topic(partition.getKey())
                        .enableBatching(batched).batcherBuilder(batcher).sendTimeout(0, TimeUnit.SECONDS)
                        .maxPendingMessages(1_000_000).create());
            }
            if (transactional) {
                repeat(this::commitWhenDue);
            }
            return this;
        }

        void consume(boolean first, Consumer<byte[]> consumer) {
            AtomicLong busyUntil = new AtomicLong(System.nanoTime());
            repeat(() -> {
                if (first && stalled) {
                    Thread.sleep(100);
                    return;
                }
                Message<byte[]> message = consumer.receive();
                partitions.get(message.getTopicName()).receive(message);
                consumer.acknowledgeAsync(message);
                double limit = pace;
                if (limit > 0) {
                    long slack = TimeUnit.MILLISECONDS.toNanos(100); // makes up for sleeping too long
                    busyUntil.set(Math.max(busyUntil.get(), System.nanoTime() - slack) + (long) (1e9 / limit));
                    LockSupport.parkNanos(busyUntil.get() - System.nanoTime());
                }
            });
        }

        void commitWhenDue() throws Exception {
            Thread.sleep(100);
            long period = commitMillis;
            Commit last = open;
            if (last == null ? period == 0 : now() - last.begun < period) {
                return;
            }
            Commit next = period == 0 ? null : new Commit(client);
            synchronized (this) {
                open = next;
            }
            if (last != null) {
                last.execute();
            }
        }
    }

    private static class Partition {
        final Application application;
        final int index;
        final Map<Long, Outstanding> outstanding = new ConcurrentHashMap<>();
        final AtomicLong unconfirmed = new AtomicLong();
        final AtomicLong longestWait = new AtomicLong();
        final AtomicLong received = new AtomicLong();
        final AtomicLong foreign = new AtomicLong();
        final AtomicLong failed = new AtomicLong();
        Producer<byte[]> producer;
        String broker = "";
        volatile double rate;

        // Only the thread that sends uses these.
        final Queue<Outstanding> unsent = new ArrayDeque<>();
        long sequence;
        long advanced = now();
        /** The fraction of the next group that is due. Partitions differ, so that they do not send together. */
        double credit;

        Partition(Application application, int index) {
            this.application = application;
            this.index = index;
            credit = index * 0.618 % 1;
        }

        /** Sends the groups of messages that have become due. */
        void advance() {
            long now = now();
            double groupsPerMilli = rate / application.group / 1000;
            credit += groupsPerMilli * (now - advanced);
            advanced = now;
            while (credit >= 1) {
                credit--;
                long due = now - (long) (credit / groupsPerMilli);
                for (int i = 0; i < application.group; i++) {
                    Outstanding message = new Outstanding(sequence++, due);
                    outstanding.put(message.sequence, message);
                    unsent.add(message);
                }
            }
            synchronized (application) {
                while (!unsent.isEmpty() && unconfirmed.get() * application.size < WINDOW_BYTES) {
                    send(unsent.remove());
                }
            }
        }

        void send(Outstanding message) {
            message.commit = application.open;
            TypedMessageBuilder<byte[]> builder =
                    message.commit == null ? producer.newMessage() : producer.newMessage(message.commit.transaction);
            builder.eventTime(message.due)
                    .value(ByteBuffer.allocate(application.size).putLong(message.sequence).array());
            if (application.type == SubscriptionType.Key_Shared) {
                builder.key("key-" + message.sequence / application.group % KEYS);
            }
            int every = application.scheduleEvery;
            if (every > 0 && message.sequence % every == every - 1) {
                long deliverAt = Math.max(application.deliverAt, message.due + LEAST_DELAY_MILLIS);
                builder.deliverAt(deliverAt);
                message.deliveryDue = deliverAt + DELAY_PRECISION_MILLIS;
            }
            unconfirmed.incrementAndGet();
            builder.sendAsync().whenComplete((id, error) -> {
                unconfirmed.decrementAndGet();
                longestWait.accumulateAndGet(now() - message.due, Math::max);
                if (error == null) {
                    message.confirmed = true;
                } else {
                    System.out.println("sending to " + producer.getTopic() + ": " + error);
                    failed.incrementAndGet();
                    outstanding.remove(message.sequence);
                }
            });
        }

        void receive(Message<byte[]> delivered) {
            if (delivered.getEventTime() == 0) { // from another program
                foreign.incrementAndGet();
                return;
            }
            Outstanding message = outstanding.get(ByteBuffer.wrap(delivered.getData()).getLong());
            if (message != null && !message.received) {
                message.received = true;
                received.incrementAndGet();
                longestWait.accumulateAndGet(message.deliveryWait(now()), Math::max);
            }
        }

        /** The wait is the longest since the last report, and includes the messages that are still waiting. */
        String report() throws ReflectiveOperationException {
            long now = now();
            long wait = longestWait.getAndSet(0);
            int held = 0;
            int undelivered = 0;
            for (Outstanding message : outstanding.values()) {
                if (message.commit != null && message.commit.failed) {
                    failed.incrementAndGet();
                    outstanding.remove(message.sequence);
                } else if (!message.confirmed) {
                    wait = Math.max(wait, now - message.due);
                } else if (message.received) {
                    outstanding.remove(message.sequence);
                } else {
                    wait = Math.max(wait, message.deliveryWait(now));
                    held += message.deliveryWait(now) < 0 ? 1 : 0;
                    undelivered += message.acknowledged() ? 1 : 0;
                }
            }
            return "{\"broker\":\"" + broker() + "\",\"waitMillis\":" + wait + ",\"outstanding\":" + outstanding.size()
                    + ",\"held\":" + held + ",\"undelivered\":" + undelivered + ",\"received\":" + received
                    + ",\"foreign\":" + foreign + ",\"failed\":" + failed + "}";
        }

        /** Returns where the producer was last connected, which only the client's implementation tells. */
        String broker() throws ReflectiveOperationException {
            Object connection = producer.getClass().getMethod("getConnectionId").invoke(producer);
            Matcher remote = REMOTE.matcher(String.valueOf(connection));
            if (remote.find()) {
                broker = remote.group(1);
            }
            return broker;
        }
    }
}
