import java.util.ArrayList;
import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.impl.MQClientAPIImpl;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

@SuppressWarnings("deprecation")
final class RemotingLane extends Lane {
    private static final String GROUP = "lookups";
    private static final int LIMIT_MS = 60_000;

    private final MessageQueue queue = new MessageQueue(name, "broker-a", 0);
    private final DefaultMQProducer producer = new DefaultMQProducer(name);
    private final DefaultMQPullConsumer lookups = new DefaultMQPullConsumer(GROUP);
    private final List<SendResult> results = new ArrayList<>();

    RemotingLane(String namesrv) throws Exception {
        super("remoting");
        producer.setNamesrvAddr(namesrv);
        producer.setCompressMsgBodyOverHowmuch(Integer.MAX_VALUE);
        producer.setMqClientApiTimeout(LIMIT_MS);
        producer.start();
        lookups.setNamesrvAddr(namesrv);
        lookups.setMqClientApiTimeout(LIMIT_MS);
        lookups.start();
    }

    @Override
    boolean send(int number, byte[] body) throws Exception {
        try {
            return results.add(producer.send(new Message(name, "", "key-" + number, body), queue, LIMIT_MS));
        } catch (MQBrokerException error) {
            return refused(error);
        }
    }

    @Override
    void consume() throws Exception {
        var consumer = new DefaultLitePullConsumer(name);
        consumer.setNamesrvAddr(producer.getNamesrvAddr());
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setPullThresholdForQueue(50);
        consumer.setMqClientApiTimeout(LIMIT_MS);
        consumer.subscribe(name, "*");
        consumer.start();
        while (true) for (var message : consumer.poll()) take(message.getBody());
    }

    MessageExt pull(int number) throws Exception {
        var message = lookups.pull(queue, "*", number, 1).getMsgFoundList().get(0);
        check("the pull", number, message.getBody());
        return message;
    }

    /** Each query is for another block. */
    void query(int number) throws Exception {
        var byKey = producer.queryMessage(name, "key-" + number, 8, 0, Long.MAX_VALUE).getMessageList();
        check("the query by key", number, byKey.get(0).getBody());
        var byId = instance().getMQAdminImpl().queryMessageByUniqKey(name, results.get(number + 50).getMsgId(), 0, Long.MAX_VALUE);
        check("the query by id", number + 50, byId.getBody());
        var byOffset = producer.viewMessage(name, results.get(number + 100).getOffsetMsgId());
        check("the query by offset id", number + 100, byOffset.getBody());
    }

    /** Not with `sendMessageBack`, which hides a failure by sending its own copy. No pull has loaded the message. */
    void sendBack(int number) throws Exception {
        var message = new MessageExt();
        message.setTopic(name);
        message.setCommitLogOffset(Long.parseLong(results.get(number).getOffsetMsgId().substring(16), 16));
        api().consumerSendMessageBack(broker(), queue.getBrokerName(), message, GROUP, 1, LIMIT_MS, 16);
        var retries = new MessageQueue("%RETRY%" + GROUP, queue.getBrokerName(), 0);
        check("the retry", number, lookups.pullBlockIfNotFound(retries, "*", 0, 1).getMsgFoundList().get(0).getBody());
    }

    void reset(int number) throws Exception {
        long storedMs = pull(number).getStoreTimestamp();
        int first = number;
        while (pull(first - 1).getStoreTimestamp() == storedMs) first--;
        api().invokeBrokerToResetOffset(broker(), name, GROUP, storedMs, true, LIMIT_MS);
        long offset = lookups.fetchConsumeOffset(queue, true);
        if (offset != first) throw new AssertionError("the reset has led to " + offset + " instead of " + first);
        // the next pull gets the new offset instead of messages
        lookups.pull(queue, "*", offset, 1);
    }

    private MQClientInstance instance() {
        return producer.getDefaultMQProducerImpl().getMqClientFactory();
    }

    private MQClientAPIImpl api() {
        return instance().getMQClientAPIImpl();
    }

    private String broker() {
        return instance().findBrokerAddressInPublish(queue.getBrokerName());
    }
}
