import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.apache.pulsar.client.api.AuthenticationFactory;
import org.apache.pulsar.client.api.Consumer;
import org.apache.pulsar.client.api.Message;
import org.apache.pulsar.client.api.MessageId;
import org.apache.pulsar.client.api.Producer;
import org.apache.pulsar.client.api.PulsarClient;
import org.apache.pulsar.client.api.PulsarClientException;
import org.apache.pulsar.client.api.Reader;
import org.apache.pulsar.client.api.SubscriptionType;
import org.apache.pulsar.client.api.transaction.Transaction;

/**
 * Sends numbered messages through Key_Shared and Failover subscriptions, with and without transactions, and checks
 * their delivery. One instance audits one subscription; the harness copies a single class file.
 *
 * <p>Arguments: URL NAMESPACE STOP_TOPIC TRANSACTIONS (true or false). It reads /tool/ca.pem and /tool/token, and
 * prints "flowing" once every subscription has received a message. After a message on STOP_TOPIC, it prints one
 * "audit JSON" line per subscription, and then "audited".
 */
public class CheckDelivery {
    private static final int KEYS = 6;
    private static final int TRANSACTION_TIMEOUT_SECONDS = 60;
    private static final List<CheckDelivery> AUDITS = new ArrayList<>();
    private static final List<Thread> SENDERS = new ArrayList<>();
    private static volatile boolean stopping;

    private final String name;
    private final List<Consumer<byte[]>> consumers = new ArrayList<>();
    private final Set<Integer> promised = new HashSet<>();
    private final Set<Integer> aborted = new HashSet<>();
    private final Map<Integer, String> received = new HashMap<>(); // number to message id
    private final Map<String, Integer> newestOfKey = new HashMap<>();
    private int failed;
    private int reordered;
    private int storedTwice;
    private long lastMillis;
    private long pauseMillis;

    private CheckDelivery(String name) {
        this.name = name;
    }

    private static CheckDelivery subscribe(PulsarClient client, String topic, SubscriptionType type, int consumers)
            throws Exception {
        CheckDelivery audit = new CheckDelivery(topic.substring(topic.lastIndexOf('/') + 1) + " " + type);
        for (int i = 0; i < consumers; i++) {
            String consumerName = "consumer-" + i;
            audit.consumers.add(Retry.call(() -> client.newConsumer().topic(topic).subscriptionName(type.name())
                    .subscriptionType(type).consumerName(consumerName).messageListener((consumer, message) -> {
                        audit.receive(message);
                        consumer.acknowledgeAsync(message);
                    }).subscribe()));
        }
        AUDITS.add(audit);
        return audit;
    }

    private synchronized void receive(Message<byte[]> message) {
        int number = Integer.parseInt(new String(message.getData(), StandardCharsets.UTF_8));
        String id = message.getMessageId().toString();
        String earlier = received.putIfAbsent(number, id);
        if (earlier != null) {
            storedTwice += earlier.equals(id) ? 0 : 1; // the same id is a redelivery
            return;
        }
        if (newestOfKey.merge(message.getKey(), number, Math::max) != number) {
            reordered++;
        }
        long now = System.currentTimeMillis();
        pauseMillis = lastMillis == 0 ? 0 : Math.max(pauseMillis, now - lastMillis);
        lastMillis = now;
    }

    private synchronized void sent(int number, boolean visible, Throwable error) {
        if (error != null) {
            failed++;
            System.out.println(name + ": message " + number + ": " + error);
        } else {
            (visible ? promised : aborted).add(number);
        }
    }

    private synchronized List<Integer> missing() {
        return promised.stream().filter(number -> !received.containsKey(number)).sorted().toList();
    }

    private long disconnected() {
        return consumers.stream().filter(consumer -> !consumer.isConnected()).count();
    }

    private synchronized boolean flowing() {
        pauseMillis = 0;
        return !received.isEmpty();
    }

    private synchronized String json(long disconnected) {
        return String.format("{\"name\":\"%s\",\"sent\":%d,\"failed\":%d,\"missing\":%s,\"reordered\":%d,"
                + "\"storedTwice\":%d,\"aborted\":%d,\"abortedSeen\":%d,\"disconnected\":%d,\"pauseMillis\":%d,"
                + "\"last\":%d}",
                name, promised.size(), failed, missing(), reordered, storedTwice, aborted.size(),
                aborted.stream().filter(received::containsKey).count(), disconnected, pauseMillis,
                promised.stream().max(Integer::compare).orElse(-1));
    }

    /** Sends one message, or one transaction, with a number. */
    private static void repeat(long pauseMillis, java.util.function.IntConsumer send) {
        SENDERS.add(new Thread(() -> {
            try {
                for (int number = 0; !stopping; number++) {
                    send.accept(number);
                    Thread.sleep(pauseMillis);
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }));
    }

    private static byte[] payload(int number) {
        return Integer.toString(number).getBytes(StandardCharsets.UTF_8);
    }

    private static Producer<byte[]> producer(PulsarClient client, String topic) throws Exception {
        // Deduplication needs a stable name and no send timeout.
        return Retry.call(() -> client.newProducer().topic(topic).producerName("java").sendTimeout(0, TimeUnit.SECONDS)
                .enableBatching(false).create());
    }

    private static Producer<byte[]> keyed(PulsarClient client, String topic) throws Exception {
        List<CheckDelivery> audits = List.of(subscribe(client, topic, SubscriptionType.Key_Shared, 2),
                subscribe(client, topic, SubscriptionType.Failover, 2));
        Producer<byte[]> producer = producer(client, topic);
        repeat(250, number -> producer.newMessage().key("key-" + number % KEYS).value(payload(number)).sendAsync()
                .whenComplete((id, error) -> audits.forEach(audit -> audit.sent(number, true, error))));
        return producer;
    }

    /** Each transaction writes to all topics. Every fourth is aborted. */
    private static void transactional(PulsarClient client, String... topics) throws Exception {
        List<CheckDelivery> audits = new ArrayList<>();
        List<Producer<byte[]>> producers = new ArrayList<>();
        for (String topic : topics) {
            audits.add(subscribe(client, topic, SubscriptionType.Failover, 1));
            producers.add(producer(client, topic));
        }
        repeat(200, number -> {
            boolean commit = number % 4 != 3;
            Throwable error = transact(client, producers, number, commit);
            audits.forEach(audit -> audit.sent(number, commit, error));
        });
    }

    private static Throwable transact(PulsarClient client, List<Producer<byte[]>> producers, int number,
            boolean commit) {
        try {
            Transaction txn = client.newTransaction()
                    .withTransactionTimeout(TRANSACTION_TIMEOUT_SECONDS, TimeUnit.SECONDS).build().get();
            for (Producer<byte[]> producer : producers) {
                producer.newMessage(txn).key("key").value(payload(number)).send();
            }
            (commit ? txn.commit() : txn.abort()).get();
            return null;
        } catch (ExecutionException | InterruptedException | PulsarClientException e) {
            return e;
        }
    }

    public static void main(String[] args) {
        try {
            run(args[0], "persistent://" + args[1] + "/", args[2], Boolean.parseBoolean(args[3]));
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    private static void run(String url, String prefix, String stopTopic, boolean transactions) throws Exception {
        String token = Files.readString(Path.of("/tool/token"));
        PulsarClient client = Retry.call(() -> PulsarClient.builder().serviceUrl(url)
                .tlsTrustCertsFilePath("/tool/ca.pem")
                .enableTlsHostnameVerification(true).authentication(AuthenticationFactory.token(token))
                .enableTransaction(transactions).statsInterval(0, TimeUnit.SECONDS)
                .ioThreads(1).listenerThreads(2).build());
        Reader<byte[]> stop = Retry.call(() -> client.newReader().topic(stopTopic).startMessageId(MessageId.earliest)
                .create());
        List<Producer<byte[]>> producers = List.of(keyed(client, prefix + "partitioned"),
                keyed(client, prefix + "single"));
        if (transactions) {
            transactional(client, prefix + "debit", prefix + "credit");
        }
        SENDERS.forEach(Thread::start);
        while (!AUDITS.stream().allMatch(CheckDelivery::flowing)) {
            Thread.sleep(100);
        }
        System.out.println("flowing");
        stop.readNext();
        stopping = true;
        // A failed transaction stays open until its timeout, and holds back the messages after it.
        long deadline = System.currentTimeMillis() + (TRANSACTION_TIMEOUT_SECONDS + 45) * 1000L;
        for (Thread sender : SENDERS) {
            sender.join(Math.max(1, deadline - System.currentTimeMillis()));
        }
        for (Producer<byte[]> producer : producers) {
            producer.flushAsync().get(30, TimeUnit.SECONDS);
        }
        while (System.currentTimeMillis() < deadline
                && AUDITS.stream().anyMatch(audit -> audit.missing().size() + audit.disconnected() > 0)) {
            Thread.sleep(100);
        }
        AUDITS.forEach(audit -> System.out.println("audit " + audit.json(audit.disconnected())));
        System.out.println("audited");
        if (SENDERS.stream().anyMatch(Thread::isAlive)) {
            throw new IllegalStateException("a transaction still hangs");
        }
    }
}
