import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.bookkeeper.mledger.ManagedLedger;
import org.apache.pulsar.broker.service.BrokerService;
import org.apache.pulsar.broker.service.Topic;
import org.apache.pulsar.broker.service.TopicFactory;
import org.apache.pulsar.broker.service.persistent.PersistentTopic;
import org.apache.pulsar.common.naming.TopicName;

/**
 * A broker plugin (topicFactoryClassName) that prolongs the loading of a topic by the milliseconds in its namespace's
 * "loadMillis" property. The topic is pending for that long, as it is during cursor recovery or deduplication replay.
 */
public class SlowTopics implements TopicFactory {
    @Override
    public <T extends Topic> T create(String name, ManagedLedger ledger, BrokerService broker, Class<T> type) {
        long millis = broker.pulsar().getPulsarResources().getNamespaceResources()
                .getPoliciesIfCached(TopicName.get(name).getNamespaceObject())
                .map(policies -> policies.properties.get("loadMillis")).map(Long::parseLong).orElse(0L);
        if (millis == 0 || type != PersistentTopic.class) {
            return null; // the broker creates its usual topic
        }
        System.out.println("slow load of " + name);
        return type.cast(new PersistentTopic(name, ledger, broker) {
            @Override
            public CompletableFuture<Void> initialize() {
                return super.initialize().thenCompose(done ->
                        new CompletableFuture<Void>().completeOnTimeout(null, millis, TimeUnit.MILLISECONDS));
            }
        });
    }
}
