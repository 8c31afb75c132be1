import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.bookkeeper.mledger.Entry;
import org.apache.bookkeeper.mledger.ManagedLedger;
import org.apache.pulsar.broker.service.BrokerService;
import org.apache.pulsar.broker.service.Producer;
import org.apache.pulsar.broker.service.ServerCnxThrottleTracker.ThrottleType;
import org.apache.pulsar.broker.service.Topic;
import org.apache.pulsar.broker.service.TopicFactory;
import org.apache.pulsar.broker.service.TransportCnx;
import org.apache.pulsar.broker.service.persistent.PersistentSubscription;
import org.apache.pulsar.broker.service.persistent.PersistentTopic;
import org.apache.pulsar.broker.service.plugin.EntryFilter;
import org.apache.pulsar.broker.service.plugin.FilterContext;

/**
 * A broker plugin (topicFactoryClassName) that leaves topics as they are until a test asks for a fault. It reads one
 * line, "FAULT TOPIC", from each connection to its port, and answers "ok" or the error.
 */
public class StuckTopics implements TopicFactory {
    private static final int PORT = 8099;

    private final AtomicReference<BrokerService> broker = new AtomicReference<>();

    @Override
    public <T extends Topic> T create(String name, ManagedLedger ledger, BrokerService service, Class<T> type) {
        if (broker.compareAndSet(null, service)) {
            Thread listener = new Thread(this::listen, "stuck-topics");
            listener.setDaemon(true);
            listener.start();
        }
        return null; // the broker creates its usual topic
    }

    private void listen() {
        try (ServerSocket server = new ServerSocket(PORT)) {
            while (true) {
                try (Socket test = server.accept()) {
                    String request = new BufferedReader(new InputStreamReader(test.getInputStream())).readLine();
                    test.getOutputStream().write(answer(request).getBytes());
                }
            }
        } catch (java.io.IOException e) {
            e.printStackTrace();
        }
    }

    private String answer(String request) {
        try {
            String[] words = request.split(" ", 2);
            PersistentTopic topic = (PersistentTopic) broker.get().getTopicReference(words[1]).orElseThrow();
            switch (words[0]) {
                case "LostRead" -> loseReads(topic);
                case "MissedRead" -> missReads(topic);
                case "EndlessRollover" -> beginRollover(topic.getManagedLedger());
                case "Fence" -> fence(topic);
                case "EndlessLoad" -> beginLoad(topic);
                case "PausedConnection" -> pause(topic.getProducers().values().iterator().next().getCnx());
                default -> throw new IllegalArgumentException("unknown fault " + words[0]);
            }
            return "ok";
        } catch (Exception e) {
            return e.toString();
        }
    }

    /** Takes each cursor's waiting read away without telling its dispatcher. */
    private static void loseReads(PersistentTopic topic) throws Exception {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
        for (PersistentSubscription subscription : topic.getSubscriptions().values()) {
            for (; !subscription.getCursor().cancelPendingReadRequest(); Thread.sleep(10)) {
                if (System.nanoTime() > deadline) {
                    throw new IllegalStateException(subscription.getName() + " never waited for a message");
                }
            }
        }
    }

    /** Leaves each dispatcher without a read, and with nothing that would start one. */
    private static void missReads(PersistentTopic topic) throws Exception {
        loseReads(topic);
        for (PersistentSubscription subscription : topic.getSubscriptions().values()) {
            Object dispatcher = subscription.getDispatcher();
            Field pending = dispatcher.getClass().getDeclaredField("havePendingRead");
            pending.setAccessible(true);
            pending.setBoolean(dispatcher, false);
        }
    }

    /** Writes queue while a ledger is closing, and nothing ends that state. */
    private static void beginRollover(ManagedLedger ledger) throws Exception {
        Field state = Class.forName("org.apache.bookkeeper.mledger.impl.ManagedLedgerImpl").getDeclaredField("state");
        state.setAccessible(true);
        synchronized (ledger) {
            state.set(ledger, state.getType().getField("ClosingLedger").get(null));
        }
    }

    /** A topic lifts its fence when its last write has ended, so it gets one that does not exist. */
    private static void fence(PersistentTopic topic) throws Exception {
        Field writes = PersistentTopic.class.getDeclaredField("pendingWriteOps");
        Method fence = PersistentTopic.class.getDeclaredMethod("fence");
        writes.setAccessible(true);
        fence.setAccessible(true);
        ((AtomicLong) writes.get(topic)).addAndGet(1);
        fence.invoke(topic);
        for (Producer producer : topic.getProducers().values()) {
            producer.disconnect();
        }
    }

    /** Replaces a topic by a load that nobody completes. */
    private void beginLoad(PersistentTopic topic) throws Exception {
        topic.close(true).get(20, TimeUnit.SECONDS);
        if (broker.get().getTopics().putIfAbsent(topic.getName(), new CompletableFuture<>()) != null) {
            throw new IllegalStateException("a client has loaded the topic first");
        }
    }

    /** Stops reading from a connection, as its limit on pending writes does. */
    private static void pause(TransportCnx connection) {
        connection.execute(() -> connection.getThrottleTracker()
                .markThrottled(ThrottleType.ConnectionMaxPendingPublishRequestsExceeded));
    }

    /** An entry filter that withholds all messages from the subscriptions that are named after its verdicts. */
    public static class Filter implements EntryFilter {
        @Override
        public FilterResult filterEntry(Entry entry, FilterContext context) {
            return switch (context.getSubscription() == null ? "" : context.getSubscription().getName()) {
                case "rejected" -> FilterResult.REJECT;
                case "rescheduled" -> FilterResult.RESCHEDULE;
                default -> FilterResult.ACCEPT;
            };
        }

        @Override
        public void close() {
        }
    }
}
