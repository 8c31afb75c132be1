import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.apache.pulsar.client.api.v5.Producer;
import org.apache.pulsar.client.api.v5.PulsarClient;
import org.apache.pulsar.client.api.v5.PulsarClientException;
import org.apache.pulsar.client.api.v5.StreamConsumer;
import org.apache.pulsar.client.api.v5.Transaction;
import org.apache.pulsar.client.api.v5.config.TransactionPolicy;
import org.apache.pulsar.client.api.v5.schema.Schema;

/**
 * Runs one transaction after another on a scalable topic (Pulsar 5), and aborts every fifth. Each has one message,
 * which a stream consumer reads.
 *
 * <p>Arguments: URL PORT. The first line on that port names the topic. It is answered after the first commit, and
 * "commit" after one more. "audit" ends the transactions, and is answered with what became of them, as JSON.
 */
public class SegmentCommits {
    static final Duration PATIENCE = Duration.ofSeconds(60);

    static final Set<Integer> committed = ConcurrentHashMap.newKeySet();
    static final Set<Integer> aborted = ConcurrentHashMap.newKeySet(); // their commit was never requested
    static final Set<Integer> received = ConcurrentHashMap.newKeySet();
    static volatile boolean stopping;

    /** Returns the number of failures. It ends with a commit, so the consumer must pass every aborted message. */
    static int transact(PulsarClient client, Producer<byte[]> producer) throws InterruptedException {
        int failed = 0;
        for (int n = 1; !(stopping && committed.contains(n - 1)); n++) {
            aborted.add(n);
            try {
                Transaction transaction = client.newTransaction();
                producer.newMessage().transaction(transaction).key("k").value(Integer.toString(n).getBytes()).send();
                Thread.sleep(100); // so that most unloads meet an open transaction
                if (n % 5 == 0) {
                    transaction.abort();
                } else {
                    aborted.remove(n); // a commit that fails can have either outcome
                    transaction.commit();
                    committed.add(n);
                }
            } catch (PulsarClientException | RuntimeException e) {
                System.out.println("transaction " + n + " failed: " + e);
                failed++;
                Thread.sleep(100);
            }
        }
        return failed;
    }

    static Void read(StreamConsumer<byte[]> consumer) throws PulsarClientException {
        while (true) {
            var message = consumer.receive();
            received.add(Integer.parseInt(new String(message.value())));
            consumer.acknowledgeCumulative(message.id());
        }
    }

    static <T> FutureTask<T> background(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        new Thread(task).start();
        return task;
    }

    static boolean await(BooleanSupplier condition) throws InterruptedException {
        long end = System.nanoTime() + PATIENCE.toNanos();
        while (!condition.getAsBoolean() && System.nanoTime() < end) {
            Thread.sleep(20);
        }
        return condition.getAsBoolean();
    }

    public static void main(String[] args) throws Exception {
        var policy = TransactionPolicy.builder().timeout(Duration.ofSeconds(30)).build();
        try (PulsarClient client = PulsarClient.builder().serviceUrl(args[0]).transactionPolicy(policy).build();
                ServerSocket server = new ServerSocket(Integer.parseInt(args[1]));
                Socket test = server.accept()) {
            PrintWriter answers = new PrintWriter(test.getOutputStream(), true);
            BufferedReader commands = new BufferedReader(new InputStreamReader(test.getInputStream()));
            String topic = commands.readLine();
            var consumer = client.newStreamConsumer(Schema.bytes()).topic(topic).subscriptionName("stream").subscribe();
            var producer = client.newProducer(Schema.bytes()).topic(topic).create();
            var reading = background(() -> read(consumer));
            var failures = background(() -> transact(client, producer));
            do {
                int before = committed.size();
                if (!await(() -> committed.size() > before)) {
                    throw new IllegalStateException("no commit within " + PATIENCE);
                }
                answers.println(committed.size());
            } while ("commit".equals(commands.readLine()));
            stopping = true;
            int failed = failures.get(PATIENCE.toSeconds(), TimeUnit.SECONDS);
            await(() -> reading.isDone() || received.containsAll(committed));
            if (reading.isDone()) {
                reading.get(); // throws the consumer's failure
            }
            answers.printf("{\"committed\":%d,\"aborted\":%d,\"failed\":%d,\"lost\":%d,\"leaked\":%d}%n",
                    committed.size(), aborted.size(), failed,
                    committed.stream().filter(n -> !received.contains(n)).count(),
                    aborted.stream().filter(received::contains).count());
        }
    }
}
