package interop;

import org.apache.rocketmq.client.apis.consumer.ConsumeResult;

import java.util.List;

/** Tools ask a gRPC consumer. A thread dump takes long if the program has many other clients. */
final class GrpcToolChecks {
    private static final String STACK = "java.lang.Thread";

    static List<Check> all() {
        return List.of(
                Check.alone("verify-message", GrpcToolChecks::verifyMessage),
                Check.alone("thread-dump", GrpcToolChecks::threadDump),
                Check.alone("group-status", GrpcToolChecks::groupStatus));
    }

    /** The request of `mqadmin consumerStatus -s`. */
    private static void threadDump(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        clients.push(message -> ConsumeResult.SUCCESS);
        var id = clientId(clients);
        // on a slow machine the client can answer too late
        Expect.eventually(
                "stack traces in the running info",
                true,
                () ->
                        Admins.admin()
                                .getConsumerRunningInfo(clients.group(), id, true)
                                .getJstack()
                                .contains(STACK));
    }

    /** The request of `mqadmin queryMsgById -g -d`. */
    private static void verifyMessage(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var seen = new GrpcSeen();
        clients.push(
                message -> seen.list().size() < 2 ? seen.accept(message) : ConsumeResult.FAILURE);
        var id = context.producer().send(Sent.message(clients.topic(), "m")).getOffsetMsgId();
        seen.await(1);
        for (var expected : List.of("CR_SUCCESS", "CR_LATER")) {
            var response =
                    Admins.admin()
                            .consumeMessageDirectly(
                                    clients.group(), clientId(clients), clients.topic(), id);
            Expect.equal("result", expected, String.valueOf(response.getConsumeResult()));
        }
        Expect.equal("deliveries", List.of("m", "m"), seen.list());
    }

    private static void groupStatus(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        clients.push(message -> ConsumeResult.SUCCESS);
        var id = clientId(clients);
        Expect.eventually(
                "client id and stack traces in the output",
                true,
                () -> {
                    var output = GrpcCommandLine.run("group", "status", clients.group(), "--stack");
                    return output.contains(id) && output.contains(STACK);
                });
    }

    /** Waits until the broker knows the only member of the group. */
    private static String clientId(GrpcClients clients) throws Exception {
        Expect.eventually(
                "members",
                1,
                () ->
                        Admins.admin()
                                .examineConsumerConnectionInfo(clients.group())
                                .getConnectionSet()
                                .size());
        return Admins.admin()
                .examineConsumerConnectionInfo(clients.group())
                .getConnectionSet()
                .iterator()
                .next()
                .getClientId();
    }

    private GrpcToolChecks() {}
}
