package interop;

import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.message.MessageClientIDSetter;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

import java.util.List;
import java.util.Map;

/** Topics with queue.type=BatchCQ, which store a batch as one record. */
final class BatchQueueChecks {
    static List<Check> all() {
        return List.of(Check.together("batch-queue", BatchQueueChecks::sendAndPull));
    }

    private static String topic(Context context) throws Exception {
        var config = new TopicConfig(context.name("t"), 1, 1, 6);
        config.setAttributes(Map.of("+queue.type", "BatchCQ"));
        Admins.createTopic(config);
        return config.getTopicName();
    }

    private static void sendAndPull(Context context) throws Exception {
        var topic = topic(context);
        var producer = context.producer();
        var messages = Sent.messages(topic, "m", 5);
        producer.send(messages.subList(0, 3));
        var result = producer.send(messages.subList(3, 5));
        Expect.equal("offset of the second batch", 3L, result.getQueueOffset());
        Expect.equal("unique ids", 1, result.getMsgId().split(",").length);
        Expect.equal("offset ids", 1, result.getOffsetMsgId().split(",").length);
        Expect.eventually("stored messages", 5L, () -> Admins.stored(topic));
        var queue = new MessageQueue(topic, Admins.brokerName(), 0);
        var pulled = context.pullConsumer(context.name("g")).pull(queue, "*", 0, 32);
        var found = pulled.getMsgFoundList();
        Expect.equal("next offset", 5L, pulled.getNextBeginOffset());
        Expect.equal(
                "offsets",
                List.of(0L, 1L, 2L, 3L, 4L),
                found.stream().map(MessageExt::getQueueOffset).toList());
        Expect.equal(
                "ids",
                messages.stream().map(MessageClientIDSetter::getUniqID).toList(),
                found.stream().map(MessageExt::getMsgId).toList());
        Expect.eventually(
                "offset that a query for the batch finds",
                3L,
                () -> producer.viewMessage(topic, result.getMsgId()).getQueueOffset());
    }

    private BatchQueueChecks() {}
}
