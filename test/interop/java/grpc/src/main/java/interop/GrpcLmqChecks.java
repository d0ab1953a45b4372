package interop;

import org.apache.rocketmq.client.consumer.PullStatus;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.common.message.MessageRequestMode;

import java.util.List;
import java.util.Set;

/** LMQs, with the remoting client. NameServers know only the parent, which lends its route. */
final class GrpcLmqChecks {
    static List<Check> all() {
        return List.of(
                Check.together("lmq-pull", GrpcLmqChecks::pull),
                Check.together("lmq-push", context -> push(context, MessageRequestMode.PULL)),
                Check.together("lmq-pop", context -> push(context, MessageRequestMode.POP)));
    }

    private static void pull(Context context) throws Exception {
        var parent = context.topic(4);
        var queue = fill(context, parent);
        var consumer = context.pullConsumer("%LMQ%" + context.name("g"));
        var instance = consumer.getDefaultMQPullConsumerImpl().getRebalanceImpl();
        instance.getmQClientFactory().updateTopicRouteInfoFromNameServer(parent);
        Expect.eventually("end", 3L, () -> consumer.maxOffset(queue));
        var pulled = consumer.pull(queue, "*", 1, 32);
        Expect.equal(
                "messages",
                List.of("2", "4"),
                pulled.getMsgFoundList().stream().map(Inbox::idOf).toList());
        Expect.equal("next", 3L, pulled.getNextBeginOffset());
        Expect.equal("end", PullStatus.NO_NEW_MSG, consumer.pull(queue, "*", 3, 1).getPullStatus());
        consumer.getOffsetStore().updateConsumeOffsetToBroker(queue, 2, false);
        Expect.equal("offset", 2L, consumer.fetchConsumeOffset(queue, true));
    }

    private static void push(Context context, MessageRequestMode mode) throws Exception {
        var parent = context.topic(4);
        var queue = fill(context, parent);
        var name = queue.getTopic();
        var group = context.name("g");
        var broker = GrpcClients.brokers().get(0);
        Admins.admin().setMessageRequestMode(broker, name, group, mode, 8, 10_000);
        var inbox = new Inbox();
        var consumer = context.pushConsumer(group);
        consumer.setClientRebalance(mode == MessageRequestMode.PULL);
        consumer.subscribe(name, "*");
        consumer.registerMessageListener(inbox.concurrently());
        consumer.start();
        var instance = consumer.getDefaultMQPushConsumerImpl().getmQClientFactory();
        instance.updateTopicRouteInfoFromNameServer(parent);
        instance.getTopicRouteTable().put(name, instance.getTopicRouteTable().get(parent));
        consumer.getDefaultMQPushConsumerImpl().updateTopicSubscribeInfo(name, Set.of(queue));
        instance.sendHeartbeatToAllBrokerWithLock();
        instance.doRebalance();
        inbox.awaitAll(List.of("0", "2", "4"));
        Expect.equal("messages", Set.of("0", "2", "4"), inbox.ids());
    }

    /** Sends five messages. @return an LMQ with the even ones */
    private static MessageQueue fill(Context context, String parent) throws Exception {
        var producer = context.producer();
        var prefix = "%LMQ%" + parent;
        var brokerName = "";
        for (int at = 0; at < 5; at++) {
            var message = Sent.message(parent, String.valueOf(at));
            var names = prefix + "all," + prefix + at % 2;
            MessageAccessor.putProperty(message, "INNER_MULTI_DISPATCH", names);
            brokerName = producer.send(message).getMessageQueue().getBrokerName();
        }
        return new MessageQueue(prefix + 0, brokerName, 0);
    }

    private GrpcLmqChecks() {}
}
