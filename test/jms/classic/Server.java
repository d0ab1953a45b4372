import org.apache.activemq.broker.BrokerService;
import org.apache.activemq.broker.region.policy.PolicyEntry;
import org.apache.activemq.broker.region.policy.PolicyMap;
import org.apache.activemq.store.kahadb.KahaDBPersistenceAdapter;

/** Arguments: the ports for OpenWire, AMQP and STOMP. Delays and priorities are on, as in TernMQ, unless the property plain is set. */
public final class Server {
    public static void main(String[] ports) throws Exception {
        var policy = new PolicyEntry();
        policy.setPrioritizedMessages(!Boolean.getBoolean("plain"));
        var policies = new PolicyMap();
        policies.setDefaultEntry(policy);
        var broker = new BrokerService();
        broker.setUseJmx(false);
        broker.setSchedulerSupport(!Boolean.getBoolean("plain"));
        ((KahaDBPersistenceAdapter) broker.getPersistenceAdapter()).setJournalDiskSyncStrategy(System.getProperty("sync", "always"));
        broker.setDestinationPolicy(policies);
        broker.addConnector("tcp://127.0.0.1:" + ports[0]);
        broker.addConnector("amqp://127.0.0.1:" + ports[1]);
        broker.addConnector("stomp://127.0.0.1:" + ports[2]);
        broker.start();
        System.out.println("the peer is ready");
        broker.waitUntilStopped();
    }
}
