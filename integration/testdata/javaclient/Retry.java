/** The harness appends this class to the programs that use it, so it has no imports. */
class Retry {
    /** Brokers that have just started can time out. */
    static <T> T call(java.util.concurrent.Callable<T> attempt) throws Exception {
        for (int left = 8; ; left--) {
            try {
                return attempt.call();
            } catch (org.apache.pulsar.client.api.PulsarClientException e) {
                if (left == 0) {
                    throw e;
                }
                Thread.sleep(1000);
            }
        }
    }
}
