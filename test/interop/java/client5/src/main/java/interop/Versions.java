package interop;

import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.remoting.protocol.heartbeat.MessageModel;
import org.apache.rocketmq.remoting.protocol.subscription.SubscriptionGroupConfig;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Differences between the APIs of the client versions. */
final class Versions {
    static void broadcast(DefaultMQPushConsumer consumer) {
        consumer.setMessageModel(MessageModel.BROADCASTING);
    }

    static SubscriptionGroupConfig group(String name, int retryCountMax) {
        var config = new SubscriptionGroupConfig();
        config.setGroupName(name);
        config.setRetryMaxTimes(retryCountMax);
        return config;
    }

    /** Feature checks that only this version supports. */
    static List<Check> features() {
        var checks = new ArrayList<>(TimerChecks.all());
        checks.addAll(BrokerChecks.all());
        checks.addAll(BatchQueueChecks.all());
        return checks;
    }

    /** Creates a topic through the producer, on the brokers that have topic {@code key}. */
    static void createTopic(DefaultMQProducer producer, String key, String topic, int queueCount)
            throws MQClientException {
        producer.createTopic(key, topic, queueCount, Map.of());
    }

    /** Programs that only this version supports. */
    static void run(String program, List<String> arguments) throws Exception {
        switch (program) {
            case "compression" ->
                    CompressionPeer.run(
                            arguments.get(0), arguments.get(1), Integer.parseInt(arguments.get(2)));
            case "static" -> Main.run(StaticChecks.all(), arguments);
            case "moving" -> MovingClients.run();
            case "traffic" -> Traffic.run();
            case "driven" ->
                    Driven.run(arguments.get(0), arguments.get(1), arguments.get(2).equals("quick"));
            default -> throw new IllegalArgumentException("unknown program: " + program);
        }
    }

    /** The order of these arguments differs between the versions. */
    static void deleteTopicInNameServers(DefaultMQAdminExt admin, String cluster, String topic)
            throws Exception {
        admin.deleteTopicInNameServer(Set.copyOf(admin.getNameServerAddressList()), cluster, topic);
    }

    /** Checks that only this version supports. */
    static List<Check> checks() {
        var checks = new ArrayList<>(PopChecks.all());
        checks.addAll(AutoBatchChecks.all());
        return checks;
    }

    private Versions() {}
}
