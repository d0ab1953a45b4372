package interop;

import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * The admin client that all checks share, with methods for common requests. Exists until the
 * program ends.
 */
final class Admins implements AutoCloseable {
    private static final int READ_WRITE = 6;
    private static final long ANSWER_MS_MAX = 10_000;
    private static DefaultMQAdminExt admin;

    /** Keep the shared connections of the producers open between checks. */
    private final List<DefaultMQProducer> keepers = new ArrayList<>();

    Admins() throws MQClientException {
        for (int connection = 0; connection < Context.SHARED_CONNECTIONS; connection++) {
            var keeper = Context.sharing(new DefaultMQProducer("keeper", AclChecks.hook()), connection);
            keepers.add(keeper);
            keeper.start();
        }
        admin = Context.configured(new DefaultMQAdminExt(AclChecks.hook(), ANSWER_MS_MAX));
        admin.start();
    }

    static DefaultMQAdminExt admin() {
        return admin;
    }

    /** Address of the only broker. */
    static String broker() throws Exception {
        var brokers = admin.examineBrokerClusterInfo().getBrokerAddrTable();
        Expect.equal("count of brokers", 1, brokers.size());
        return brokers.values().iterator().next().getBrokerAddrs().get(0L);
    }

    /** Name of the only broker. */
    static String brokerName() throws Exception {
        return admin.examineBrokerClusterInfo().getBrokerAddrTable().keySet().iterator().next();
    }

    /** Name of the only cluster. */
    static String cluster() throws Exception {
        return admin.examineBrokerClusterInfo().getClusterAddrTable().keySet().iterator().next();
    }

    /**
     * Waits until the admin client has reconnected after a restart, which may take several tries.
     */
    static void awaitBroker() throws InterruptedException {
        Expect.eventually(
                "connection of the admin client",
                true,
                () -> {
                    var brokers = admin.examineBrokerClusterInfo().getBrokerAddrTable().values();
                    for (var each : brokers) admin.getBrokerConfig(each.getBrokerAddrs().get(0L));
                    return !brokers.isEmpty();
                });
    }

    static void createTopic(String name, int queueCount) throws Exception {
        createTopic(new TopicConfig(name, queueCount, queueCount, READ_WRITE));
    }

    /** Creates a topic and waits until the NameServer returns its queues and permission. */
    static void createTopic(TopicConfig config) throws Exception {
        admin.createAndUpdateTopicConfig(broker(), config);
        Expect.eventually(
                "route of " + config.getTopicName(),
                shape(config),
                () -> routeShape(config.getTopicName()));
    }

    /** Read queues, write queues and permission of a topic, as in 4/4/6. */
    static String shape(TopicConfig config) {
        return config.getReadQueueNums()
                + "/"
                + config.getWriteQueueNums()
                + "/"
                + config.getPerm();
    }

    /** The same values from the route that the NameServer returns. */
    static String routeShape(String topic) throws Exception {
        var data = admin.examineTopicRouteInfo(topic).getQueueDatas().get(0);
        return data.getReadQueueNums() + "/" + data.getWriteQueueNums() + "/" + data.getPerm();
    }

    static Set<MessageQueue> queues(String topic) throws Exception {
        return admin.examineTopicStats(topic).getOffsetTable().keySet();
    }

    /** Number of messages in a topic: the sum of its maximum offsets. */
    static long stored(String topic) throws Exception {
        return admin.examineTopicStats(topic).getOffsetTable().values().stream()
                .mapToLong(each -> each.getMaxOffset())
                .sum();
    }

    /** Lag of a group in a topic, from its committed offsets. */
    static long lag(String group, String topic) throws Exception {
        return admin.examineConsumeStats(group, topic).computeTotalDiff();
    }

    @Override
    public void close() {
        admin.shutdown();
        keepers.forEach(DefaultMQProducer::shutdown);
    }
}
