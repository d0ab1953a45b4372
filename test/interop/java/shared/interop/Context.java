package interop;

import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.atomic.AtomicInteger;

/** Context of one check: unique names and clients, which are closed at its end. */
final class Context implements AutoCloseable {
    private static final String RUN =
            Long.toString(System.currentTimeMillis() % 1_000_000_000L, 36);
    private static final AtomicInteger CLIENTS = new AtomicInteger();
    private static final int SEND_MS_MAX = 15_000;

    /**
     * The clients' default of 3 s is too short on a busy machine, where several JVMs start at once.
     */
    private static final int ANSWER_MS_MAX = 8000;

    /**
     * The producers of all checks share this many connections. The client holds a lock while it
     * updates the routes of a connection. With too many topics, a send on a busy machine gives up
     * waiting for that lock, and uses the queues of the default topic, which its topic may lack.
     */
    static final int SHARED_CONNECTIONS = 4;

    private final String check;
    private final Deque<Runnable> ends = new ArrayDeque<>();

    Context(String check) {
        this.check = check;
    }

    /** Returns a unique name for a topic or group. */
    String name(String stem) {
        return check + "-" + stem + "-" + RUN;
    }

    /** Creates a topic with this many queues and waits until the NameServer has its route. */
    String topic(int queueCount) throws Exception {
        return topic("t", queueCount);
    }

    String topic(String stem, int queueCount) throws Exception {
        var name = name(stem);
        Admins.createTopic(name, queueCount);
        return name;
    }

    /** Returns a started producer. */
    DefaultMQProducer producer() throws MQClientException {
        var producer = newProducer();
        producer.start();
        return producer;
    }

    /** Returns a started producer that sends message traces. */
    DefaultMQProducer tracingProducer() throws MQClientException {
        var producer = owned(new DefaultMQProducer(producerGroup(), true, null));
        producer.start();
        return producer;
    }

    /** Returns a producer for the check to configure and start. */
    DefaultMQProducer newProducer() {
        return owned(new DefaultMQProducer(producerGroup(), AclChecks.hook()));
    }

    private String producerGroup() {
        return name("p" + CLIENTS.incrementAndGet());
    }

    private DefaultMQProducer owned(DefaultMQProducer producer) {
        sharing(producer, Math.floorMod(check.hashCode(), SHARED_CONNECTIONS));
        producer.setSendMsgTimeout(SEND_MS_MAX);
        atEnd(producer::shutdown);
        return producer;
    }

    /**
     * Returns a push consumer for the check to subscribe and start. A new group starts at the first
     * message.
     */
    DefaultMQPushConsumer pushConsumer(String group) {
        var strategy = new AllocateMessageQueueAveragely();
        return owned(new DefaultMQPushConsumer(group, AclChecks.hook(), strategy));
    }

    /** Like {@code pushConsumer}, but sends message traces. */
    DefaultMQPushConsumer tracingPushConsumer(String group) {
        return owned(new DefaultMQPushConsumer(group, true, null));
    }

    private DefaultMQPushConsumer owned(DefaultMQPushConsumer consumer) {
        configured(consumer);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setConsumeThreadMin(4);
        consumer.setConsumeThreadMax(4);
        atEnd(consumer::shutdown);
        return consumer;
    }

    /** Returns a started pull consumer. */
    DefaultMQPullConsumer pullConsumer(String group) throws MQClientException {
        var consumer = configured(new DefaultMQPullConsumer(group, AclChecks.hook()));
        consumer.start();
        atEnd(consumer::shutdown);
        return consumer;
    }

    /** Returns a lite pull consumer for the check to subscribe or assign, and to start. */
    DefaultLitePullConsumer litePullConsumer(String group) {
        var consumer = configured(new DefaultLitePullConsumer(group, AclChecks.hook()));
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setPullThreadNums(4);
        atEnd(consumer::shutdown);
        return consumer;
    }

    /** Makes a producer use one of the shared connections. */
    static DefaultMQProducer sharing(DefaultMQProducer producer, int connection) {
        configured(producer).setInstanceName("producers" + connection);
        return producer;
    }

    /** All other clients have their own connection. They update routes and queues every second. */
    static <T extends ClientConfig> T configured(T client) {
        client.setInstanceName(
                "i" + CLIENTS.incrementAndGet() + "-" + ProcessHandle.current().pid());
        client.setMqClientApiTimeout(ANSWER_MS_MAX);
        client.setPollNameServerInterval(1000);
        client.setHeartbeatBrokerInterval(5000);
        return client;
    }

    synchronized void atEnd(Runnable end) {
        ends.push(end);
    }

    /** Shuts the clients down in reverse order. Shutting a client down twice is harmless. */
    @Override
    public synchronized void close() {
        while (!ends.isEmpty()) {
            try {
                ends.pop().run();
            } catch (RuntimeException e) {
                e.printStackTrace();
            }
        }
    }
}
