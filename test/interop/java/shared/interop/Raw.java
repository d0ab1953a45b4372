package interop;

import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.netty.NettyClientConfig;
import org.apache.rocketmq.remoting.netty.NettyRemotingClient;
import org.apache.rocketmq.remoting.protocol.RemotingCommand;

import java.util.HashMap;
import java.util.Map;

/**
 * Single requests through the client's transport, for requests that the client API would refuse.
 */
final class Raw {
    static final int SEND_MESSAGE = 10;
    static final int PULL_MESSAGE = 11;
    private static final int QUERY_CONSUMER_OFFSET = 14;
    private static final int ANSWER_MS_MAX = 10_000;

    private static final NettyRemotingClient CLIENT = client(null);

    /** Returns a started transport of the client. @param hook signs the requests. Null: unsigned */
    static NettyRemotingClient client(RPCHook hook) {
        var client = new NettyRemotingClient(new NettyClientConfig());
        if (hook != null) client.registerRPCHook(hook);
        client.start();
        return client;
    }

    static RemotingCommand request(
            NettyRemotingClient client, int code, Map<String, String> fields, byte[] body)
            throws Exception {
        var command = RemotingCommand.createRequestCommand(code, null);
        command.setExtFields(new HashMap<>(fields));
        command.setBody(body);
        return client.invokeSync(Admins.broker(), command, ANSWER_MS_MAX);
    }

    static void expectCode(String what, int code, int request, Map<String, String> fields)
            throws Exception {
        var answer = request(CLIENT, request, fields, new byte[] {1});
        Expect.equal(what + " (" + answer.getRemark() + ")", code, answer.getCode());
    }

    /** Returns the offset of a group in queue 0 of a topic that it need not subscribe to. */
    static long offset(String group, String topic) throws Exception {
        var fields = Map.of("consumerGroup", group, "topic", topic, "queueId", "0");
        var answer = request(CLIENT, QUERY_CONSUMER_OFFSET, fields, null);
        return answer.getCode() == 0 ? Long.parseLong(answer.getExtFields().get("offset")) : -1;
    }

    static Map<String, String> send(String topic, int queueId) {
        var fields = new HashMap<String, String>();
        fields.put("producerGroup", "raw");
        fields.put("topic", topic);
        fields.put("defaultTopic", "TBW102");
        fields.put("defaultTopicQueueNums", "4");
        fields.put("queueId", Integer.toString(queueId));
        fields.put("sysFlag", "0");
        fields.put("bornTimestamp", Long.toString(System.currentTimeMillis()));
        fields.put("flag", "0");
        fields.put("properties", "");
        fields.put("reconsumeTimes", "0");
        fields.put("unitMode", "false");
        fields.put("batch", "false");
        return fields;
    }

    static Map<String, String> pull(String group, String topic, int queueId, String expression) {
        var fields = new HashMap<String, String>();
        fields.put("consumerGroup", group);
        fields.put("topic", topic);
        fields.put("queueId", Integer.toString(queueId));
        fields.put("queueOffset", "0");
        fields.put("maxMsgNums", "32");
        fields.put("sysFlag", "4");
        fields.put("commitOffset", "0");
        fields.put("suspendTimeoutMillis", "0");
        fields.put("subscription", expression);
        fields.put("subVersion", "0");
        fields.put("expressionType", "TAG");
        return fields;
    }

    private Raw() {}
}
