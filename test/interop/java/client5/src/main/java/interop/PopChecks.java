package interop;

import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.PopCallback;
import org.apache.rocketmq.client.consumer.PopResult;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.constant.ConsumeInitMode;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageRequestMode;
import org.apache.rocketmq.remoting.protocol.header.PopMessageRequestHeader;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;

/**
 * Push consumers in pop mode: the broker assigns the queues and handles acknowledgements of single
 * messages.
 */
final class PopChecks {
    private static final long ANSWER_MS_MAX = 10_000;
    private static final int RETRY_COUNT_MAX = 16;

    /** With the other properties, this almost fills a record. */
    private static final int LARGE_BYTES = 32_570;

    /** Minimum of the client. Long enough for a broker that is killed in the meantime. */
    private static final long INVISIBLE_MS = 10_000;

    private static final long LONG_INVISIBLE_MS = 25_000;

    /** Time after which a kill no longer loses the offsets of pops. */
    private static final long OFFSETS_SAFE_MS = Long.getLong("interop.offsetsSafeMs");

    /** First retry delay, which the client sets for messages that were not consumed. */
    private static final long FIRST_RETRY_MS = 10_000;

    /** RocketMQ checks only from time to time which messages are due again. */
    private static final long LATE_MS_MAX = 30_000;

    /**
     * Whether pop works with binary headers. Its request code does not fit them, and RocketMQ does
     * not support the truncated code.
     */
    private static final boolean ARE_KNOWN =
            !"ROCKETMQ".equals(System.getProperty("rocketmq.serialize.type"))
                    || Boolean.getBoolean("interop.popsInBinary");

    static List<Check> all() {
        if (!ARE_KNOWN) return List.of();
        return List.of(
                Check.together("pop-retry", PopChecks::retry),
                Check.together("pop-retry-owners", PopChecks::retryOwners),
                Check.together("pop-held-by-the-gone", PopChecks::heldByDisconnected),
                Check.together("pop-concurrent", PopChecks::concurrent),
                Check.together("pop-shared", PopChecks::shared),
                Check.together("pop-tags", PopChecks::tags),
                Check.together("pop-at-once", PopChecks::atOnce),
                Check.together("pop-orderly", PopChecks::orderly),
                Check.together("pop-priority", PopChecks::priority),
                Check.together("pop-orderly-reset", PopChecks::orderlyReset),
                Check.together("pop-large-properties", PopChecks::largeProperties),
                Check.acrossRestart("pop-mode-kept", PopChecks::modeKept),
                Check.acrossKill("pop-held-over-a-kill", PopChecks::heldOverAKill));
    }

    private static void concurrent(Context context) throws Exception {
        var topic = context.topic(4);
        var sent = Sent.sync(context.producer(), topic, "m", 200);
        var inbox = new Inbox();
        var consumer = popping(context, topic, "*");
        consumer.registerMessageListener(inbox.concurrently());
        consumer.start();
        inbox.expectExactly(sent);
        expectPops(consumer);
    }

    /**
     * Two consumers of a group pop from the same queues, and each message is delivered to one of
     * them. Neither acknowledges a message before both have received one. A client stops popping
     * from a queue while it holds a hundred of its messages, so the faster consumer cannot receive
     * all.
     */
    private static void shared(Context context) throws Exception {
        var topic = context.topic(2);
        var both = new Inbox();
        var served = ConcurrentHashMap.<String>newKeySet();
        var bothServed = new CompletableFuture<Void>();
        for (var name : List.of("one", "other")) {
            var consumer = popping(context, topic, "*");
            consumer.setPopBatchNums(4);
            consumer.registerMessageListener(
                    (MessageListenerConcurrently)
                            (batch, ignored) -> {
                                served.add(name);
                                both.add(batch);
                                bothServed.join();
                                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
                            });
            consumer.start();
            expectPops(consumer);
        }
        var sent = Sent.sync(context.producer(), topic, "m", 300);
        try {
            Expect.eventually(
                    "consumers that received messages",
                    Set.of("one", "other"),
                    () -> Set.copyOf(served));
        } finally {
            bothServed.complete(null);
        }
        both.expectExactly(sent);
    }

    private static void tags(Context context) throws Exception {
        var topic = context.topic(2);
        var producer = context.producer();
        var wanted = new Sent();
        for (var tag : List.of("TagA", "TagB")) {
            for (var message : Sent.messages(topic, tag, 20)) {
                message.setTags(tag);
                var result = producer.send(message);
                if (tag.equals("TagB")) wanted.add(message, result);
            }
        }
        var inbox = new Inbox();
        var consumer = popping(context, topic, "TagB");
        consumer.registerMessageListener(inbox.concurrently());
        consumer.start();
        inbox.expectExactly(wanted);
    }

    /** A new message completes a pop that waits. */
    private static void atOnce(Context context) throws Exception {
        var topic = context.topic(2);
        var inbox = new Inbox();
        var consumer = popping(context, topic, "*");
        consumer.registerMessageListener(inbox.concurrently());
        consumer.start();
        expectPops(consumer);
        var producer = context.producer();
        var tookMs = new ArrayList<Long>();
        for (int i = 0; i < 5; i++) {
            Thread.sleep(300);
            long began = System.nanoTime();
            var sent = Sent.sync(producer, topic, "m" + i, 1);
            inbox.awaitAll(sent.places().keySet());
            tookMs.add((System.nanoTime() - began) / 1_000_000);
        }
        Expect.mostlyWithin("ms to arrive", 1500, tookMs);
    }

    /**
     * A message that was not consumed is delivered again after the client's delay, with its number
     * of deliveries.
     */
    private static void retry(Context context) throws Exception {
        var topic = context.topic(2);
        var first = new ConcurrentHashMap<String, Long>();
        var again = new ConcurrentHashMap<String, Long>();
        var counts = new ConcurrentHashMap<String, Integer>();
        var topics = ConcurrentHashMap.<String>newKeySet();
        var inbox = new Inbox();
        var consumer = popping(context, topic, "*");
        consumer.registerMessageListener(
                (MessageListenerConcurrently)
                        (batch, ignored) -> {
                            var id = Inbox.idOf(batch.get(0));
                            topics.add(batch.get(0).getTopic());
                            if (first.putIfAbsent(id, System.currentTimeMillis()) == null)
                                return ConsumeConcurrentlyStatus.RECONSUME_LATER;
                            again.put(id, System.currentTimeMillis());
                            counts.put(id, batch.get(0).getReconsumeTimes());
                            inbox.add(batch);
                            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
                        });
        consumer.start();
        var sent = Sent.sync(context.producer(), topic, "m", 10);
        inbox.awaitAll(sent.places().keySet());
        Expect.equal("topics in the messages", Set.of(topic), topics);
        Expect.equal("reconsume times", Set.of(1), Set.copyOf(counts.values()));
        for (var id : again.keySet())
            Expect.between(
                    "ms until " + id + " was delivered again",
                    FIRST_RETRY_MS - 100,
                    FIRST_RETRY_MS + LATE_MS_MAX,
                    again.get(id) - first.get(id));
        inbox.expectNoOther(unplaced(sent));
    }

    /** Group g with topic vip_t and group g_vip with topic t derive the same retry topic. */
    private static void retryOwners(Context context) throws Exception {
        if (!Boolean.getBoolean("interop.ownsRetries")) return;
        var topics =
                Map.of(
                        context.name("g"), "vip_" + context.name("t"),
                        context.name("g") + "_vip", context.name("t"));
        var producer = context.producer();
        var seen = ConcurrentHashMap.<String>newKeySet();
        var expected = new HashSet<String>();
        for (var group : topics.keySet()) {
            var topic = topics.get(group);
            Admins.createTopic(topic, 1);
            setPop(topic, group);
            // Both groups have popped before the first retry, so each gets a retry topic of its own.
            var header = popOf(context, topic, 1);
            header.setConsumerGroup(group);
            pop(producer, header);
            var consumer = consumerOf(context, topic, group, "*");
            consumer.registerMessageListener(
                    (MessageListenerConcurrently)
                            (batch, ignored) -> {
                                int count = batch.get(0).getReconsumeTimes();
                                seen.add(group + " " + Inbox.idOf(batch.get(0)) + " " + count);
                                return count == 0
                                        ? ConsumeConcurrentlyStatus.RECONSUME_LATER
                                        : ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
                            });
            consumer.start();
            for (int count = 0; count < 2; count++) expected.add(group + " " + topic + " " + count);
        }
        for (var topic : topics.values()) producer.send(Sent.message(topic, topic));
        Expect.eventually("deliveries", expected, () -> new HashSet<>(seen));
        for (var group : topics.keySet()) {
            var retryTopic = "%RETRY%" + group + "+" + topics.get(group);
            Expect.eventually("settled retries", 1L, () -> Raw.offset(group, retryTopic));
        }
        Expect.equal("deliveries after the acknowledgements", expected, seen);
    }

    /**
     * Messages held by a consumer that has disconnected are delivered to another one after their
     * invisible time, not earlier.
     */
    private static void heldByDisconnected(Context context) throws Exception {
        var topic = context.topic(1);
        var sent = Sent.sync(context.producer(), topic, "m", 8);
        var holding = hold(context, topic, sent, INVISIBLE_MS);
        var inbox = new Inbox();
        var other = popping(context, topic, "*");
        other.registerMessageListener(inbox.concurrently());
        other.start();
        inbox.awaitAll(sent.places().keySet());
        expectAfter(INVISIBLE_MS, holding, inbox);
    }

    private static Check.Claim heldOverAKill(Context context) throws Exception {
        var topic = context.topic(1);
        var sent = Sent.sync(context.producer(), topic, "m", 8);
        var holding = hold(context, topic, sent, LONG_INVISIBLE_MS);
        Thread.sleep(OFFSETS_SAFE_MS);
        return after -> {
            var inbox = new Inbox();
            var other = popping(after, topic, "*");
            other.registerMessageListener(inbox.concurrently());
            other.start();
            inbox.awaitAll(sent.places().keySet());
            expectAfter(LONG_INVISIBLE_MS, holding, inbox);
        };
    }

    private static Check.Claim modeKept(Context context) throws Exception {
        var topic = context.topic(2);
        var group = context.name("g");
        setPop(topic, group);
        return after -> {
            var inbox = new Inbox();
            var consumer = consumerOf(after, topic, group, "*");
            consumer.registerMessageListener(inbox.concurrently());
            consumer.start();
            expectPops(consumer);
            inbox.expectExactly(Sent.sync(after.producer(), topic, "m", 20));
        };
    }

    /** Ordered listeners get the messages of each queue in order. */
    private static void orderly(Context context) throws Exception {
        var topic = context.topic(2);
        var sent = Sent.sync(context.producer(), topic, "m", 60);
        var inbox = new Inbox();
        var consumer = popping(context, topic, "*");
        consumer.registerMessageListener(
                (MessageListenerOrderly)
                        (batch, ignored) -> {
                            inbox.add(batch);
                            return ConsumeOrderlyStatus.SUCCESS;
                        });
        consumer.start();
        inbox.awaitAll(sent.places().keySet());
        inbox.expectOrderInQueues();
    }

    /**
     * Pops all messages with a consumer that shuts down without acknowledging them. Returns the
     * time of the pop by message id.
     */
    private static Map<String, Long> hold(
            Context context, String topic, Sent sent, long invisibleMs) throws Exception {
        var held = new ConcurrentHashMap<String, Long>();
        var all = new CountDownLatch(sent.places().size());
        var consumer = popping(context, topic, "*");
        consumer.setPopInvisibleTime(invisibleMs);
        consumer.setConsumeThreadMin(16);
        consumer.setConsumeThreadMax(16);
        var never = new CountDownLatch(1);
        consumer.registerMessageListener(
                (MessageListenerConcurrently)
                        (batch, ignored) -> {
                            for (var message : batch) {
                                held.putIfAbsent(Inbox.idOf(message), popMs(message));
                                all.countDown();
                            }
                            try {
                                never.await();
                            } catch (InterruptedException e) {
                                Thread.currentThread().interrupt();
                            }
                            return null;
                        });
        consumer.start();
        all.await();
        // The consumer takes no more messages and does not acknowledge those it has.
        consumer.setAwaitTerminationMillisWhenShutdown(0);
        consumer.shutdown();
        return Map.copyOf(held);
    }

    private static void expectAfter(
            long invisibleMs, Map<String, Long> holding, Inbox inbox) {
        for (var message : inbox.messages()) {
            var id = Inbox.idOf(message);
            Expect.between(
                    "ms between two deliveries of " + id,
                    invisibleMs - 100,
                    invisibleMs + LATE_MS_MAX + 30_000,
                    popMs(message) - holding.get(id));
            Expect.equal("reconsume times of " + id, 1, message.getReconsumeTimes());
        }
        Expect.equal("deliveries to the other consumer", holding.size(), inbox.messages().size());
    }

    /** Time of the pop according to the broker's clock. */
    private static long popMs(MessageExt message) {
        return Long.parseLong(message.getProperty("POP_CK").split(" ")[1]);
    }

    private static void priority(Context context) throws Exception {
        var config = new TopicConfig(context.name("t"), 4, 4, 6);
        config.setAttributes(Map.of("+message.type", "PRIORITY"));
        Admins.createTopic(config);
        var topic = config.getTopicName();
        var producer = context.producer();
        var sent = new Sent();
        for (int priority : List.of(1, 9, 0, 2)) {
            var message = Sent.message(topic, "p" + priority);
            message.setPriority(priority);
            var result = producer.send(message);
            Expect.equal("queue", Math.min(priority, 3), result.getMessageQueue().getQueueId());
            sent.add(message, result);
        }
        sent.awaitVisible(topic);
        var header = popOf(context, topic, 1);
        var ids = new ArrayList<String>();
        for (int i = 0; i < 4; i++) ids.addAll(pop(producer, header));
        Expect.equal("order", List.of("p9", "p2", "p1", "p0"), ids);
    }

    /** A reset frees a queue whose messages are not acknowledged. */
    private static void orderlyReset(Context context) throws Exception {
        var topic = context.topic(1);
        var producer = context.producer();
        Sent.sync(producer, topic, "m", 5).awaitVisible(topic);
        var header = popOf(context, topic, 32);
        header.setOrder(true);
        Expect.equal("messages of the first pop", 5, pop(producer, header).size());
        Expect.equal("messages of the locked queue", List.of(), pop(producer, header));
        Admins.admin().resetOffsetByQueueId(Admins.broker(), header.getConsumerGroup(), topic, 0, 2);
        Expect.equal("messages after the reset", List.of("m-2", "m-3", "m-4"), pop(producer, header));
    }

    /** The record of the retry has no room for the handle. The client must still get it. */
    private static void largeProperties(Context context) throws Exception {
        var topic = context.topic(1);
        var producer = context.producer();
        var message = Sent.message(topic, "m");
        message.putUserProperty("large", "x".repeat(LARGE_BYTES));
        producer.send(message);
        var header = popOf(context, topic, 1);
        header.setInvisibleTime(1000);
        Expect.eventually("first delivery", List.of("m"), () -> pop(producer, header));
        if (!Boolean.getBoolean("interop.popsFullRecords")) return;
        Expect.eventually("second delivery", List.of("m"), () -> pop(producer, header));
    }

    /** Returns a pop of a new group that does not wait, and hides its messages for ten minutes. */
    private static PopMessageRequestHeader popOf(Context context, String topic, int countMax) {
        var header = new PopMessageRequestHeader();
        header.setConsumerGroup(context.name("g"));
        header.setTopic(topic);
        header.setQueueId(-1);
        header.setMaxMsgNums(countMax);
        header.setInvisibleTime(600_000);
        header.setInitMode(ConsumeInitMode.MIN);
        return header;
    }

    /** Pops once, through the connection of a producer. */
    private static List<String> pop(DefaultMQProducer producer, PopMessageRequestHeader header)
            throws Exception {
        var found = new CompletableFuture<List<MessageExt>>();
        var callback =
                new PopCallback() {
                    @Override
                    public void onSuccess(PopResult result) {
                        var messages = result.getMsgFoundList();
                        found.complete(messages == null ? List.of() : messages);
                    }

                    @Override
                    public void onException(Throwable error) {
                        found.completeExceptionally(error);
                    }
                };
        header.setBornTime(System.currentTimeMillis());
        producer.getDefaultMQProducerImpl()
                .getMqClientFactory()
                .getMQClientAPIImpl()
                .popMessageAsync(Admins.brokerName(), Admins.broker(), header, ANSWER_MS_MAX, callback);
        return found.get().stream().map(Inbox::idOf).toList();
    }

    private static DefaultMQPushConsumer popping(Context context, String topic, String expression)
            throws Exception {
        var group = context.name("g");
        setPop(topic, group);
        return consumerOf(context, topic, group, expression);
    }

    private static DefaultMQPushConsumer consumerOf(
            Context context, String topic, String group, String expression) throws Exception {
        var consumer = context.pushConsumer(group);
        consumer.setClientRebalance(false);
        consumer.subscribe(topic, expression);
        return consumer;
    }

    private static void setPop(String topic, String group) throws Exception {
        var admin = Admins.admin();
        var broker = Admins.broker();
        admin.createAndUpdateSubscriptionGroupConfig(broker, Versions.group(group, RETRY_COUNT_MAX));
        admin.setMessageRequestMode(
                broker, topic, group, MessageRequestMode.POP, 0, ANSWER_MS_MAX);
    }

    /** Checks that the broker has switched the consumer to pop mode. */
    private static void expectPops(DefaultMQPushConsumer consumer) throws InterruptedException {
        Expect.eventually(
                "consumer in pop mode",
                true,
                () ->
                        !consumer.getDefaultMQPushConsumerImpl()
                                .getRebalanceImpl()
                                .getPopProcessQueueTable()
                                .isEmpty());
    }

    /**
     * The sent messages without queues and offsets, because messages that are delivered again come
     * from a retry topic.
     */
    private static Sent unplaced(Sent sent) {
        var unplaced = new Sent();
        for (var id : sent.places().keySet()) unplaced.add(id, new Sent.Place(-1, -1, null));
        return unplaced;
    }

    private PopChecks() {}
}
