import org.apache.activemq.broker.BrokerService;
import org.apache.activemq.broker.region.policy.IndividualDeadLetterStrategy;
import org.apache.activemq.broker.region.policy.PolicyEntry;
import org.apache.activemq.broker.region.policy.PolicyMap;
import org.apache.activemq.command.ActiveMQQueue;
import org.apache.activemq.store.kahadb.KahaDBPersistenceAdapter;

/** Arguments: the ports for OpenWire, AMQP and STOMP. Delays are on, as in TernMQ, unless the property plain is set. */
public final class Server {
    public static void main(String[] ports) throws Exception {
        // the same queues and policies as in ../definitions.json
        var priorities = new PolicyEntry();
        priorities.setPrioritizedMessages(true);
        var ownDeadLetters = new IndividualDeadLetterStrategy();
        ownDeadLetters.setQueuePrefix("DLQ.");
        var own = new PolicyEntry();
        own.setDeadLetterStrategy(ownDeadLetters);
        var policies = new PolicyMap();
        policies.put(new ActiveMQQueue("priorities"), priorities);
        policies.put(new ActiveMQQueue("own.>"), own);
        var broker = new BrokerService();
        broker.setDestinations(new ActiveMQQueue("declared.classic,declared.quorum,own.declared").getCompositeDestinations());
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
