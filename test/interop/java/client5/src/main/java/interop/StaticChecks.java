package interop;

import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.store.ReadOffsetType;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.tools.command.MQAdminStartup;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.FutureTask;
import java.util.stream.Collectors;

/** Static topics on the brokers broker-a and broker-b, changed by mqadmin. */
final class StaticChecks {
    private static final int QUEUES = 4;
    private static final int NOT_LEADER_FOR_QUEUE = 501;

    /** The tool lets a moved queue continue at the next multiple of this. */
    private static final long BLOCK = 10_000;

    static List<Check> all() {
        return List.of(
                Check.together("static-remap", StaticChecks::remap),
                Check.acrossKill("static-over-kill", StaticChecks::overKill));
    }

    /** All queues move to the other broker and back, while a producer and a consumer run. */
    private static void remap(Context context) throws Exception {
        var topic = create(context);
        var group = context.name("g");
        var inbox = new Inbox();
        var consumer = context.pushConsumer(group);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener(inbox.concurrently());
        consumer.start();
        var load = new Load(context.producer(), topic);
        var sending = new FutureTask<Void>(load::run);
        new Thread(sending, "load").start();
        try {
            load.awaitOffset(10);
            move(topic, "broker-b");
            load.awaitOffset(BLOCK + 10);
            move(topic, "broker-a");
            load.awaitOffset(2 * BLOCK + 10);
        } finally {
            load.isStopped = true;
        }
        sending.get();
        inbox.awaitAll(load.offsets.keySet());
        load.expectOffsets(inbox.messages());

        // the group continues behind the last message
        var queues = load.producer.fetchPublishMessageQueues(topic);
        var puller = context.pullConsumer(group + "-pull");
        for (var queue : queues) {
            long end = load.ends.get(queue.getQueueId());
            Expect.eventually("end of " + queue, end, () -> puller.maxOffset(queue));
            Expect.equal("start of " + queue, 0L, puller.minOffset(queue));
        }
        if (Boolean.getBoolean("interop.commitsMoved")) {
            Expect.eventually("committed offsets", load.ends, () -> committed(consumer, queues));
        }

        // a new group gets the messages of all segments, in order
        var late = new Inbox();
        var ordered = context.pushConsumer(context.name("late"));
        ordered.subscribe(topic, "*");
        ordered.registerMessageListener(late.orderly());
        ordered.start();
        late.awaitAll(load.offsets.keySet());
        late.expectOrderInQueues();
        load.expectOffsets(late.messages());
    }

    /** The broker that has given its queues away is killed at once, and still serves their messages. */
    private static Check.Claim overKill(Context context) throws Exception {
        var topic = create(context);
        var load = new Load(context.producer(), topic);
        for (int i = 0; i < 2 * QUEUES; i++) load.sendOne();
        move(topic, "broker-b");
        return after -> {
            Expect.eventually("brokers of the queues", Set.of("broker-b"), () -> leaders(topic));
            Expect.eventually(
                    "brokers in the route",
                    2,
                    () -> Admins.admin().examineTopicRouteInfo(topic).getBrokerDatas().size());
            var more = new Load(after.producer(), topic);
            more.count = load.count;
            for (int i = 0; i < QUEUES; i++) more.sendOne();
            Expect.equal("offsets after the move", Set.of(BLOCK), Set.copyOf(more.offsets.values()));
            more.offsets.putAll(load.offsets);
            var inbox = new Inbox();
            var consumer = after.pushConsumer(after.name("g"));
            consumer.subscribe(topic, "*");
            consumer.registerMessageListener(inbox.concurrently());
            consumer.start();
            inbox.awaitAll(more.offsets.keySet());
            more.expectOffsets(inbox.messages());
        };
    }

    private static Map<Integer, Long> committed(DefaultMQPushConsumer consumer, List<MessageQueue> queues) {
        var impl = consumer.getDefaultMQPushConsumerImpl();
        impl.persistConsumerOffset();
        var offsets = new TreeMap<Integer, Long>();
        for (var queue : queues) {
            var offset = impl.getOffsetStore().readOffset(queue, ReadOffsetType.READ_FROM_STORE);
            offsets.put(queue.getQueueId(), offset);
        }
        return offsets;
    }

    private static String create(Context context) throws Exception {
        var topic = context.name("t");
        mqadmin("updateStaticTopic", "-t", topic, "-qn", String.valueOf(QUEUES), "-b", "broker-a");
        Expect.eventually("brokers of the queues", Set.of("broker-a"), () -> leaders(topic));
        return topic;
    }

    private static void move(String topic, String brokerName) throws Exception {
        mqadmin("remappingStaticTopic", "-t", topic, "-b", brokerName);
        Expect.eventually("brokers of the queues", Set.of(brokerName), () -> leaders(topic));
    }

    /** Its clients are named by the millisecond, so only one may run at a time. */
    private static synchronized void mqadmin(String... args) {
        MQAdminStartup.main0(args, AclChecks.hook());
    }

    private static Set<String> leaders(String topic) throws Exception {
        var mappings = Admins.admin().examineTopicRouteInfo(topic).getTopicQueueMappingByBroker();
        Expect.that(mappings != null, () -> topic + " is not static");
        return mappings.entrySet().stream()
                .filter(entry -> !entry.getValue().getCurrIdMap().isEmpty())
                .map(Map.Entry::getKey)
                .collect(Collectors.toSet());
    }

    /** Sends to the queues in turn. */
    private static final class Load {
        final DefaultMQProducer producer;
        final String topic;

        /** By id of the message. -1 if it was stored while its queue had no offsets. */
        final Map<String, Long> offsets = new ConcurrentHashMap<>();

        /** By queue: the offset behind its last message. */
        final Map<Integer, Long> ends = new ConcurrentHashMap<>();

        volatile boolean isStopped;
        int count;

        Load(DefaultMQProducer producer, String topic) {
            this.producer = producer;
            this.topic = topic;
        }

        Void run() throws Exception {
            while (!isStopped) {
                sendOne();
                Thread.sleep(5);
            }
            return null;
        }

        /** The client does not retry a message whose queue has moved, so the program does. */
        void sendOne() throws Exception {
            int queueId = count % QUEUES;
            var id = "m" + count++;
            var message = new Message(topic, id.getBytes(StandardCharsets.UTF_8));
            while (!isStopped) {
                try {
                    var result = producer.send(message, (queues, ignored, none) -> queues.get(queueId), null);
                    long offset = result.getQueueOffset();
                    Expect.equal("queue of " + id, queueId, result.getMessageQueue().getQueueId());
                    long end = ends.getOrDefault(queueId, 0L);
                    Expect.that(offset == -1 || offset >= end, () -> id + " has " + offset + ", before " + end);
                    offsets.put(id, offset);
                    if (offset >= 0) ends.put(queueId, offset + 1);
                    return;
                } catch (MQBrokerException e) {
                    Expect.equal("code of " + e, NOT_LEADER_FOR_QUEUE, e.getResponseCode());
                    Thread.sleep(50);
                }
            }
        }

        void awaitOffset(long offset) throws InterruptedException {
            Expect.eventually(
                    "queues that have reached " + offset,
                    (long) QUEUES,
                    () -> ends.values().stream().filter(end -> end > offset).count());
        }

        /** Checks that the consumer has seen the queues and offsets that the producer got. */
        void expectOffsets(List<MessageExt> messages) {
            for (var message : messages) {
                var id = Inbox.idOf(message);
                Expect.equal("queue of " + id, Integer.parseInt(id.substring(1)) % QUEUES, message.getQueueId());
                long offset = offsets.get(id);
                if (offset >= 0) Expect.equal("offset of " + id, offset, message.getQueueOffset());
            }
        }
    }

    private StaticChecks() {}
}
