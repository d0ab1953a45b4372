package interop;

import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.consumer.PullStatus;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

import java.util.ArrayList;
import java.util.List;

/**
 * Reads whole queues with pulls and without a group's offsets, to get the stored messages of a
 * topic.
 */
final class Drain {
    private static final long LOOKUP_MS_MAX = 30_000;
    private static DefaultMQPullConsumer consumer;

    /** Returns all messages of the topic, once all acknowledged messages are visible. */
    static Inbox topic(String topic, Sent sent) throws Exception {
        sent.awaitVisible(topic);
        return topic(topic);
    }

    /** Returns all currently visible messages of the topic. */
    static Inbox topic(String topic) throws Exception {
        var consumer = consumer();
        var inbox = new Inbox();
        for (var queue : consumer.fetchSubscribeMessageQueues(topic))
            inbox.add(queue(consumer, queue));
        return inbox;
    }

    /** Returns the only message of a topic. */
    static MessageExt only(String topic) throws Exception {
        Expect.eventually("stored messages", 1L, () -> Admins.stored(topic));
        return topic(topic).messages().get(0);
    }

    /** One consumer for all checks. It stores no offsets, so checks do not affect each other. */
    private static synchronized DefaultMQPullConsumer consumer() throws MQClientException {
        if (consumer == null) {
            consumer = Context.configured(new DefaultMQPullConsumer("drain", AclChecks.hook()));
            consumer.start();
            // Lookups of queues and offsets have their own timeout of 6 s. A new JVM on a busy
            // machine can need more for its first connection.
            var client = consumer.getDefaultMQPullConsumerImpl().getRebalanceImpl().getmQClientFactory();
            client.getMQAdminImpl().setTimeoutMillis(LOOKUP_MS_MAX);
        }
        return consumer;
    }

    private static List<MessageExt> queue(DefaultMQPullConsumer consumer, MessageQueue queue)
            throws Exception {
        var messages = new ArrayList<MessageExt>();
        long offset = consumer.minOffset(queue);
        while (true) {
            PullResult result = consumer.pull(queue, "*", offset, 32);
            if (result.getPullStatus() == PullStatus.NO_NEW_MSG) return messages;
            Expect.equal(
                    "pull of " + queue + " at " + offset, PullStatus.FOUND, result.getPullStatus());
            for (var message : result.getMsgFoundList()) {
                Expect.equal("offset in " + queue, offset, message.getQueueOffset());
                offset++;
                messages.add(message);
            }
            Expect.equal("next offset of " + queue, offset, result.getNextBeginOffset());
        }
    }

    private Drain() {}
}
