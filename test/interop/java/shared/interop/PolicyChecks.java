package interop;

import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.netty.NettyRemotingClient;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;

/**
 * Users with few permissions (ACL 2.0): requests that their policies allow work, all others are
 * refused.
 */
final class PolicyChecks {
    private static final int UPDATE_AND_CREATE_TOPIC = 17;
    private static final int UPDATE_CONSUMER_OFFSET = 15;
    private static final int DELETE_TOPIC = 215;
    private static final int AUTH_CREATE_USER = 3001;
    private static final int AUTH_UPDATE_USER = 3002;
    private static final int AUTH_CREATE_ACL = 3006;
    private static final int AUTH_UPDATE_ACL = 3007;
    private static final int AUTH_DELETE_ACL = 3008;
    private static final int SUCCESS = 0;

    private static final NettyRemotingClient OPERATOR = Raw.client(AclChecks.hook());

    static List<Check> all() {
        return List.of(
                Check.together("policy-topics", PolicyChecks::topics),
                Check.together("policy-deny-over-allow", PolicyChecks::denyOverAllow),
                Check.together("policy-group-only", PolicyChecks::groupOnly),
                Check.together("policy-source-ip", PolicyChecks::sourceIp),
                Check.together("policy-changed", PolicyChecks::changed),
                Check.together("policy-user-disabled", PolicyChecks::disabled),
                Check.together("policy-admin", PolicyChecks::admin),
                Check.together("policy-transaction", PolicyChecks::transaction));
    }

    /** @param entries policy entries of the user as JSON */
    static User user(Context context, String... entries) throws Exception {
        var name = context.name("u");
        var user = User.of(context, name, "secret-of-" + name);
        operate(AUTH_CREATE_USER, Map.of("username", name), "{\"password\":\"" + user.secret() + "\"}");
        if (entries.length > 0) allow(AUTH_CREATE_ACL, name, entries);
        return user;
    }

    private static void allow(int code, String user, String... entries) throws Exception {
        var policies =
                "{\"policies\":[{\"policyType\":\"Custom\",\"entries\":[" + String.join(",", entries) + "]}]}";
        operate(code, Map.of("subject", "User:" + user), policies);
    }

    private static void operate(int code, Map<String, String> fields, String body) throws Exception {
        var response = Raw.request(OPERATOR, code, fields, body.getBytes(StandardCharsets.UTF_8));
        Expect.equal("code " + code + " (" + response.getRemark() + ")", SUCCESS, response.getCode());
    }

    private static String entry(String resource, String actions, String decision, String... sourceIps) {
        var list = String.join("\",\"", sourceIps);
        var ips = sourceIps.length == 0 ? "" : ",\"sourceIps\":[\"" + list + "\"]";
        return "{\"resource\":\"%s\",\"actions\":[\"%s\"],\"decision\":\"%s\"%s}"
                .formatted(resource, actions, decision, ips);
    }

    static String allowed(String resource, String actions) {
        return entry(resource, actions, "Allow");
    }

    /** Repeats the request, because a broker may cache permissions for a short time. */
    private static void eventually(String what, int code, Callable<Integer> request) throws Exception {
        Expect.eventually(what, code, request);
    }

    private static void topics(Context context) throws Exception {
        var open = context.topic("open", 1);
        var other = context.topic("other", 1);
        var user = user(context, allowed("Topic:" + open, "Pub"));
        eventually("send to the allowed topic", SUCCESS, () -> user.send(open));
        user.refused("send to another topic", user.trySend(other), other);
        user.refused("pull from the allowed topic", user.pull(context.name("g"), open), "");
        var producer = user.producer(context);
        producer.send(new Message(open, new byte[] {1}));
        User.expectNotSent(producer, other);
        Expect.equal("messages in the other topic", 0L, Admins.stored(other));
    }

    /**
     * The more specific entry applies, whether it allows or denies. A longer prefix is more
     * specific.
     */
    private static void denyOverAllow(Context context) throws Exception {
        var open = context.topic("x-open", 1);
        var closed = context.topic("x-closed", 1);
        var again = context.topic("x-closed-not", 1);
        var prefix = open.substring(0, open.indexOf("open"));
        var user =
                user(
                        context,
                        allowed("Topic:" + prefix + "*", "All"),
                        entry("Topic:" + prefix + "closed*", "Pub", "Deny"),
                        allowed("Topic:" + again, "Pub"));
        eventually("send to a topic with the allowed prefix", SUCCESS, () -> user.send(open));
        user.refused("send to a topic with a longer, denied prefix", user.trySend(closed), closed);
        Expect.equal("send to a topic that is allowed by name", SUCCESS, user.send(again));
    }

    /** Sub on topic and group is sufficient for a consumer, including retries. */
    private static void groupOnly(Context context) throws Exception {
        var topic = context.topic(1);
        var group = context.name("g");
        var user = user(context, allowed("Topic:" + topic, "Sub"), allowed("Group:" + group, "Sub"));
        eventually("pull", 19, () -> user.pull(group, topic).getCode());
        var deliveries = new Deliveries();
        var consumer = user.consumer(context, group, topic);
        consumer.registerMessageListener(
                deliveries.concurrently(
                        (delivery, how) -> {
                            how.setDelayLevelWhenNextConsume(1);
                            return delivery.number() == 1;
                        }));
        RetryChecks.start(consumer);
        Sent.sync(context.producer(), topic, "m", 4);
        deliveries.awaitCount(8);
        user.refused("pull for another group", user.pull(context.name("other"), topic), "Group:");
        var commit =
                Map.of(
                        "consumerGroup", context.name("other"),
                        "topic", topic,
                        "queueId", "0",
                        "commitOffset", "0");
        user.refused("commit for another group", user.request(UPDATE_CONSUMER_OFFSET, commit), "");
        user.refused("send", user.trySend(topic), topic);
    }

    private static void sourceIp(Context context) throws Exception {
        var here = context.topic("here", 1);
        var elsewhere = context.topic("elsewhere", 1);
        var user =
                user(
                        context,
                        entry("Topic:" + here, "Pub", "Allow", "10.0.0.1", "127.0.0.0/8"),
                        entry("Topic:" + elsewhere, "Pub", "Allow", "10.0.0.0/8"));
        eventually("send from an allowed address", SUCCESS, () -> user.send(here));
        user.refused("send from another address", user.trySend(elsewhere), elsewhere);
    }

    /** Changed permissions apply at once to existing connections. */
    private static void changed(Context context) throws Exception {
        var topic = context.topic(1);
        var user = user(context, allowed("Topic:" + topic, "Pub"));
        var producer = user.producer(context);
        producer.send(new Message(topic, new byte[] {1}));
        allow(AUTH_UPDATE_ACL, user.name(), entry("Topic:" + topic, "Pub", "Deny"));
        eventually("send after it was denied", User.NO_PERMISSION, () -> user.send(topic));
        User.expectNotSent(producer, topic);
        allow(AUTH_UPDATE_ACL, user.name(), allowed("Topic:" + topic, "Pub"));
        eventually("send after it was allowed again", SUCCESS, () -> user.send(topic));
        var gone = Map.of("subject", "User:" + user.name(), "resource", "Topic:" + topic);
        operate(AUTH_DELETE_ACL, gone, "");
        eventually("send without any policy", User.NO_PERMISSION, () -> user.send(topic));
    }

    private static void disabled(Context context) throws Exception {
        var topic = context.topic(1);
        var user = user(context, allowed("Topic:" + topic, "Pub"));
        eventually("send", SUCCESS, () -> user.send(topic));
        operate(AUTH_UPDATE_USER, Map.of("username", user.name()), "{\"userStatus\":\"disable\"}");
        eventually("send of a disabled user", User.NO_PERMISSION, () -> user.send(topic));
        operate(AUTH_UPDATE_USER, Map.of("username", user.name()), "{\"userStatus\":\"enable\"}");
        eventually("send of an enabled user", SUCCESS, () -> user.send(topic));
    }

    /** Admin requests are refused, even for a topic on which the user has all permissions. */
    private static void admin(Context context) throws Exception {
        var topic = context.topic(1);
        var user =
                user(context, allowed("Topic:" + topic, "Pub"), allowed("Group:*", "Sub"));
        eventually("send", SUCCESS, () -> user.send(topic));
        var config =
                Map.of(
                        "topic", topic,
                        "readQueueNums", "9",
                        "writeQueueNums", "9",
                        "perm", "6",
                        "topicFilterType", "SINGLE_TAG",
                        "topicSysFlag", "0",
                        "order", "false",
                        "defaultTopic", "TBW102");
        user.refused("change of the topic", user.request(UPDATE_AND_CREATE_TOPIC, config), topic);
        user.refused("deletion of the topic", user.request(DELETE_TOPIC, Map.of("topic", topic)), topic);
        var another = Map.of("username", context.name("v"));
        user.refused("creation of a user", user.request(AUTH_CREATE_USER, another), "Cluster:");
        Expect.equal("queues of the topic", 1, Admins.queues(topic).size());
    }

    /** Pub on the topic is sufficient for a transaction. */
    private static void transaction(Context context) throws Exception {
        var topic = context.topic(1);
        var user = user(context, allowed("Topic:" + topic, "Pub"));
        var hook = user.hook();
        var producer = new TransactionMQProducer(context.name("p"), hook);
        Context.configured(producer).setTransactionListener(new Committing());
        context.atEnd(producer::shutdown);
        producer.start();
        eventually("send", SUCCESS, () -> user.send(topic));
        for (int i = 0; i < 3; i++) {
            producer.sendMessageInTransaction(new Message(topic, new byte[] {1}), null);
        }
        Expect.eventually("messages stored", 4L, () -> Admins.stored(topic));
    }

    private static final class Committing implements TransactionListener {
        @Override
        public LocalTransactionState executeLocalTransaction(Message message, Object arg) {
            return LocalTransactionState.COMMIT_MESSAGE;
        }

        @Override
        public LocalTransactionState checkLocalTransaction(MessageExt message) {
            return LocalTransactionState.COMMIT_MESSAGE;
        }
    }

    private PolicyChecks() {}
}
