package interop;

import static interop.GrpcClients.refusedWith;

import java.util.List;

/** A broker that requires signatures, and creates no topics and groups by itself. */
final class GrpcAclChecks {
    private static final String SECRET = "shop-secret";

    /** RocketMQ's proxy has one code for wrong signatures and for missing permissions. */
    private static final int FORBIDDEN = 40100;

    static List<Check> all() {
        return List.of(
                Check.together("user-transaction", GrpcAclChecks::transaction),
                Check.together("user-normal", GrpcAclChecks::normal),
                Check.together("user-forbidden", GrpcAclChecks::forbidden),
                Check.together("user-only-sends", GrpcAclChecks::onlySends),
                Check.together("wrong-secret", GrpcAclChecks::wrongSecret),
                Check.together("unknown-topic", GrpcAclChecks::unknownTopic),
                Check.together("unknown-group", GrpcAclChecks::unknownGroup));
    }

    private static void normal(Context context) throws Exception {
        GrpcSendChecks.sendAndReceive(user(GrpcClients.of(context, "NORMAL"), "Pub", "Sub"));
    }

    private static void transaction(Context context) throws Exception {
        GrpcSendChecks.transactions(user(GrpcClients.of(context, "TRANSACTION"), "Pub", "Sub"));
    }

    /** The user has permissions for another topic and another group. */
    private static void forbidden(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var user = user(GrpcClients.named(context, "other-t", "other-g"), "Pub", "Sub");
        refusedWith("response-code=" + FORBIDDEN, () -> send(clients.as(user.accessKey(), SECRET)));
        Expect.equal("messages in the topic", 0L, Admins.stored(clients.topic()));
    }

    private static void onlySends(Context context) throws Exception {
        var user = user(GrpcClients.of(context, "NORMAL"), "Pub");
        send(user);
        try (var raw = new GrpcRaw(user)) {
            raw.expectCode(
                    "receive",
                    FORBIDDEN,
                    raw.receive("receive", "batch_size: 1 invisible_duration { seconds: 60 }")
                            .get(0)
                            .getStatus());
        }
    }

    private static void wrongSecret(Context context) throws Exception {
        var user = user(GrpcClients.of(context, "NORMAL"), "Pub", "Sub");
        refusedWith("response-code=40100", () -> send(user.as(user.accessKey(), "wrong")));
        refusedWith("response-code=40100", () -> send(user.as("nobody", SECRET)));
        refusedWith("response-code=40100", () -> send(user.as(null, null)));
        Expect.equal("messages in the topic", 0L, Admins.stored(user.topic()));
    }

    private static void unknownTopic(Context context) {
        var clients = GrpcClients.named(context, "t", "g");
        refusedWith("response-code=40402", () -> send(clients));
        if (!GrpcClients.HAS_PROXY) refusedWith("ternmq topic create", () -> send(clients));
    }

    private static void unknownGroup(Context context) throws Exception {
        var clients = GrpcClients.named(context, "t", "g");
        clients.createTopic("NORMAL");
        // RocketMQ's proxy ends the telemetry stream, and the client does not say why
        var reason = GrpcClients.HAS_PROXY ? "the service has FAILED" : "response-code=40403";
        refusedWith(reason, () -> clients.simpleConsumer().receive(1, GrpcClients.INVISIBLE));
    }

    private static void send(GrpcClients clients) throws Exception {
        clients.producer().send(clients.message("m").build());
    }

    /** Creates a user who may do this with the topic and the group of these clients. */
    private static GrpcClients user(GrpcClients clients, String... actions) throws Exception {
        var name = GrpcClients.name(clients.context(), "u");
        var broker = Admins.broker();
        Admins.admin().createUser(broker, name, SECRET, "Normal");
        var resources = List.of("Topic:" + clients.topic(), "Group:" + clients.group());
        Admins.admin()
                .createAcl(broker, "User:" + name, resources, List.of(actions), List.of(), "Allow");
        return clients.as(name, SECRET);
    }

    private GrpcAclChecks() {}
}
