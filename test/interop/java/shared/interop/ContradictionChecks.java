package interop;

import java.nio.charset.StandardCharsets;
import java.util.Map;

/** Members of a group that differ. Only TernMQ reports them, in the list of connections. */
final class ContradictionChecks {
    private static final int GET_CONSUMER_CONNECTION_LIST = 203;

    static void filters(Context context) throws Exception {
        var topic = context.topic(4);
        var group = context.name("g");
        PushChecks.start(context, topic, "A||B", group, new Inbox());
        PushChecks.start(context, topic, "B || A", group, new Inbox());
        Expect.eventually("members", 2, () -> count(group));
        Expect.equal("reported with equal tags", false, list(group).contains("contradictions"));
        var other = PushChecks.start(context, topic, "C", group, new Inbox());
        // the official tools can still read the list
        Expect.eventually("members", 3, () -> count(group));
        var list = list(group);
        Expect.that(list.contains("filters it by \\\"C\\\""), () -> "not reported: " + list);
        other.shutdown();
        Expect.eventually("reported later", false, () -> list(group).contains("contradictions"));
    }

    private static int count(String group) throws Exception {
        return Admins.admin().examineConsumerConnectionInfo(group).getConnectionSet().size();
    }

    private static String list(String group) throws Exception {
        var client = Raw.client(null);
        try {
            var fields = Map.of("consumerGroup", group);
            var answer = Raw.request(client, GET_CONSUMER_CONNECTION_LIST, fields, null);
            return new String(answer.getBody(), StandardCharsets.UTF_8);
        } finally {
            client.shutdown();
        }
    }

    private ContradictionChecks() {}
}
