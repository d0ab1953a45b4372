package interop;

import static interop.GrpcClients.receive;
import static interop.GrpcClients.texts;

import com.alibaba.fastjson2.JSON;
import com.alibaba.fastjson2.JSONObject;

import java.util.List;
import java.util.concurrent.atomic.AtomicLong;

/** Clients know one address of a TernMQ with shards or replicas. */
final class GrpcClusterChecks {
    static List<Check> all() {
        return List.of(
                Check.together("all-shards", GrpcClusterChecks::allShards),
                Check.alone("leaders-killed", GrpcClusterChecks::leadersKilled));
    }

    private static void allShards(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var producer = clients.producer();
        var texts = GrpcSendChecks.numbered("m", 40);
        for (var text : texts) producer.send(clients.message(text).build());
        var used =
                Admins.admin()
                        .examineTopicStats(clients.topic())
                        .getOffsetTable()
                        .entrySet()
                        .stream()
                        .filter(queue -> queue.getValue().getMaxOffset() > 0)
                        .map(queue -> queue.getKey().getBrokerName());
        Expect.equal("shards with messages", 2L, used.distinct().count());
        var seen = new GrpcSeen();
        clients.withGroup("push").push(seen::accept);
        Expect.equal("push consumer", texts, seen.await(texts.size()).stream().sorted().toList());
        var consumer = clients.simpleConsumer();
        var messages = receive(consumer, texts.size());
        Expect.equal("simple consumer", texts, texts(messages));
        for (var message : messages) consumer.ack(message);
        Expect.eventually("lag", 0L, () -> Admins.lag(clients.group(), clients.topic()));
    }

    /** The supervisor starts each killed member again. */
    private static void leadersKilled(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        GrpcLoadChecks.survive(
                clients, GrpcClusterChecks::killLeader, GrpcClusterChecks::killLeader);
    }

    /** Waits until the group is complete, and kills its leader. */
    private static void killLeader() throws Exception {
        var leader = new AtomicLong();
        Expect.eventually(
                "roles of the members",
                List.of("FOLLOWER", "FOLLOWER", "LEADER"),
                () -> {
                    var output = GrpcCommandLine.run("broker", "replication", "--json");
                    var members = JSON.parseArray(output, JSONObject.class);
                    for (var member : members)
                        if (member.getString("role").equals("LEADER"))
                            leader.set(member.getLong("processId"));
                    return members.stream()
                            .map(member -> member.getString("role"))
                            .sorted()
                            .toList();
                });
        Expect.that(
                ProcessHandle.of(leader.get()).orElseThrow().destroyForcibly(),
                () -> "the leader was not killed");
    }

    private GrpcClusterChecks() {}
}
