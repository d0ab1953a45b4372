import java.util.List;
import java.util.function.ObjLongConsumer;
import java.util.stream.IntStream;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.PullStatus;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;

@SuppressWarnings("deprecation")
final class RemotingKillLoad extends KillLoad {
    private final DefaultMQProducer producer = new DefaultMQProducer(topic);
    private final List<MessageQueue> queues;

    RemotingKillLoad(String namesrv) throws Exception {
        super("remoting");
        producer.setNamesrvAddr(namesrv);
        producer.setPollNameServerInterval(300);
        producer.setMqClientApiTimeout(LIMIT_MS);
        producer.start();
        queues = producer.fetchPublishMessageQueues(topic);
    }

    /** The client does not repeat a send to a given queue. */
    @Override
    void send(int queue, int first) throws Exception {
        var messages = IntStream.range(first, first + BATCH).mapToObj(number -> new Message(topic, bodyOf(number))).toList();
        var result = producer.send(messages, queues.get(queue), 1000);
        if (result.getSendStatus() != SendStatus.SEND_OK) throw new IllegalStateException(result.toString());
        for (int at = 0; at < BATCH; at++) acknowledged(first + at, queue, result.getQueueOffset() + at);
    }

    @Override
    void closeProducer() {
        producer.shutdown();
    }

    @Override
    long read(int queue, ObjLongConsumer<byte[]> take) throws Exception {
        var consumer = new DefaultMQPullConsumer("checker");
        consumer.setNamesrvAddr(producer.getNamesrvAddr());
        consumer.start();
        long end = consumer.maxOffset(queues.get(queue));
        for (long next = 0; next < end; ) {
            var result = consumer.pull(queues.get(queue), "*", next, 1000, LIMIT_MS);
            if (result.getPullStatus() != PullStatus.FOUND) throw new AssertionError("the pull at " + next + ": " + result);
            for (var message : result.getMsgFoundList()) take.accept(message.getBody(), message.getQueueOffset());
            next = result.getNextBeginOffset();
        }
        consumer.shutdown();
        return end;
    }
}
