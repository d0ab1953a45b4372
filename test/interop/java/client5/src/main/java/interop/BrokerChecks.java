package interop;

import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.heartbeat.ConsumeType;
import org.apache.rocketmq.remoting.protocol.heartbeat.ConsumerData;
import org.apache.rocketmq.remoting.protocol.heartbeat.HeartbeatData;
import org.apache.rocketmq.remoting.protocol.heartbeat.MessageModel;

import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.stream.Collectors;

/** Rules of the broker that the client and the tools of version 5.5 rely on. */
final class BrokerChecks {
    private static final int RETRY_COUNT_MAX = 16;

    static List<Check> all() {
        return List.of(
                Check.together("broker-reset-queue", BrokerChecks::resetQueue),
                Check.together("broker-find-by-tag", BrokerChecks::findByTag),
                Check.together("broker-odd-group-in-heartbeat", BrokerChecks::oddGroup),
                Check.together("broker-retry-topic-of-new-group", BrokerChecks::retryTopicOfNewGroup),
                Check.together("broker-large-properties", BrokerChecks::largeProperties),
                Check.together("broker-no-write-queues", BrokerChecks::noWriteQueues),
                Check.together("broker-delay-not-a-number", BrokerChecks::delayNotANumber),
                Check.alone("broker-cold-reads", BrokerChecks::coldReads));
    }

    /** The client sends no isForce with an offset. The next pull must get the new offset. */
    private static void resetQueue(Context context) throws Exception {
        var topic = context.topic(1);
        var group = context.name("g");
        var admin = Admins.admin();
        var queue = new MessageQueue(topic, Admins.brokerName(), 0);
        Sent.sync(context.producer(), topic, "m", 5).awaitVisible(topic);
        var config = Versions.group(group, RETRY_COUNT_MAX);
        admin.createAndUpdateSubscriptionGroupConfig(Admins.broker(), config);
        admin.updateConsumeOffset(Admins.broker(), group, queue, 1);
        admin.resetOffsetByQueueId(Admins.broker(), group, topic, 0, 3);
        var result = context.pullConsumer(group).pull(queue, "*", 1, 32);
        Expect.equal("offset after the reset", 3L, result.getNextBeginOffset());
    }

    private static void findByTag(Context context) throws Exception {
        var topic = context.topic(1);
        var producer = context.producer();
        var messages = Sent.messages(topic, "m", 4);
        for (int i = 0; i < messages.size(); i++) messages.get(i).setTags(i % 2 == 0 ? "even" : "odd");
        producer.send(messages.get(0));
        producer.send(messages.subList(1, 4));
        Expect.eventually(
                "messages with the tag",
                Set.of("m-0", "m-2"),
                () ->
                        Admins.admin()
                                .queryMessage(null, topic, "even", 64, 0, Long.MAX_VALUE, "T", null)
                                .getMessageList()
                                .stream()
                                .map(Inbox::idOf)
                                .collect(Collectors.toSet()));
    }

    /** The C++ client does not check the names of groups. */
    private static void oddGroup(Context context) throws Exception {
        var group = context.name("g");
        var heartbeat = new HeartbeatData();
        heartbeat.setClientID(context.name("client"));
        for (var name : List.of("not a name", group)) {
            var consumer = new ConsumerData();
            consumer.setGroupName(name);
            consumer.setConsumeType(ConsumeType.CONSUME_PASSIVELY);
            consumer.setMessageModel(MessageModel.CLUSTERING);
            heartbeat.getConsumerDataSet().add(consumer);
        }
        var api = context.producer().getDefaultMQProducerImpl().getMqClientFactory().getMQClientAPIImpl();
        api.sendHeartbeat(Admins.broker(), heartbeat, 10_000);
        var members = api.getConsumerIdListByGroup(Admins.broker(), group, 10_000);
        Expect.equal("members", List.of(heartbeat.getClientID()), members);
    }

    private static void retryTopicOfNewGroup(Context context) throws Exception {
        var fields = Raw.send("%RETRY%" + context.name("g"), 0);
        Raw.expectCode("send", ResponseCode.SUCCESS, Raw.SEND_MESSAGE, fields);
    }

    private static void largeProperties(Context context) throws Exception {
        var topic = context.topic(1);
        var message = Sent.message(topic, "m");
        var large = "x".repeat(32_300);
        message.putUserProperty("large", large);
        context.producer().send(message);
        var inbox = new Inbox();
        PushChecks.start(context, topic, "*", context.name("g"), inbox);
        inbox.awaitAll(List.of("m"));
        var received = inbox.messages().get(0).getUserProperty("large");
        Expect.that(large.equals(received), () -> "the property has changed");
    }

    private static void delayNotANumber(Context context) throws Exception {
        var topic = context.topic(1);
        var message = Sent.message(topic, "m");
        MessageAccessor.putProperty(message, "DELAY", "3sw81-abc");
        try {
            context.producer().send(message);
        } catch (MQBrokerException | MQClientException refusal) {
            Expect.equal("stored messages after " + refusal, 0L, Admins.stored(topic));
            return;
        }
        Expect.that(false, () -> "the message was accepted");
    }

    private static void noWriteQueues(Context context) throws Exception {
        var config = new TopicConfig(context.name("t"), 2, 0, 6);
        config.setAttributes(Map.of("+reserve.time", "24"));
        Admins.createTopic(config);
    }

    /** All messages are cold. Beyond its limit, a pull consumer gets one message per pull. */
    private static void coldReads(Context context) throws Exception {
        var topic = context.topic(1);
        var group = context.name("g");
        var admin = Admins.admin();
        var queue = new MessageQueue(topic, Admins.brokerName(), 0);
        Sent.sync(context.producer(), topic, "m", 8).awaitVisible(topic);
        var consumer = context.pullConsumer(group);
        // RocketMQ requires a heartbeat
        consumer.registerMessageQueueListener(topic, (name, all, own) -> {});
        consumer.getDefaultMQPullConsumerImpl()
                .getRebalanceImpl()
                .getmQClientFactory()
                .sendHeartbeatToBroker(0, Admins.brokerName(), Admins.broker());
        admin.updateColdDataFlowCtrGroupConfig(Admins.broker(), properties(Map.of(group, "1")));
        setHotRatio("0");
        try {
            Expect.eventually(
                    "messages of a pull beyond the limit",
                    1,
                    () -> consumer.pull(queue, "*", 0, 4, 30_000).getMsgFoundList().size());
            var info = admin.getColdDataFlowCtrInfo(Admins.broker());
            var entry = "\"" + group + "\":{\"coldAcc\"";
            Expect.that(info.contains(entry), () -> "no reads of the group in " + info);
            admin.removeColdDataFlowCtrGroupConfig(Admins.broker(), group);
            var found = consumer.pull(queue, "*", 0, 4).getMsgFoundList();
            Expect.equal("messages of a pull without the limit", 4, found.size());
        } finally {
            setHotRatio("26");
        }
    }

    private static void setHotRatio(String percent) throws Exception {
        var settings = properties(Map.of("accessMessageInMemoryHotRatio", percent));
        Admins.admin().updateBrokerConfig(Admins.broker(), settings);
    }

    private static Properties properties(Map<String, String> values) {
        var properties = new Properties();
        properties.putAll(values);
        return properties;
    }

    private BrokerChecks() {}
}
