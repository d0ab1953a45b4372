package interop;

import static interop.GrpcClients.refusedWith;
import static interop.GrpcClients.text;

import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.ConsumeResultSuspend;
import org.apache.rocketmq.client.apis.consumer.OffsetOption;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.common.message.MessageAccessor;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;

/** Lite topics. */
final class GrpcLiteChecks {
    static List<Check> all() {
        return List.of(
                Check.together("lite-order", GrpcLiteChecks::order),
                Check.together("lite-start", GrpcLiteChecks::start),
                Check.together("lite-exclusive", GrpcLiteChecks::exclusive),
                Check.together("lite-wildcard", GrpcLiteChecks::wildcard),
                Check.together("lite-dead-letter", GrpcLiteChecks::deadLetter),
                Check.together("lite-suspend", GrpcLiteChecks::suspend),
                Check.together("lite-refused", GrpcLiteChecks::refused),
                Check.together("lite-reports", GrpcLiteChecks::reports),
                Check.together("lite-simple", GrpcLiteChecks::simple));
    }

    private static void order(Context context) throws Exception {
        var clients = GrpcClients.ofLite(context, Map.of());
        var seen = new GrpcSeen();
        var consumer = clients.litePush(seen::accept);
        var names = List.of("a", "b", "c", "d", "e");
        for (var name : names) consumer.subscribeLite(name);
        var producer = clients.producer();
        for (int at = 0; at < 8; at++) {
            send(clients, producer, "x" + at);
            for (var name : names) send(clients, producer, name + at);
        }
        var all = seen.await(40);
        for (var name : names)
            Expect.equal(
                    "messages of " + name,
                    IntStream.range(0, 8).mapToObj(at -> name + at).toList(),
                    all.stream().filter(text -> text.startsWith(name)).toList());
        consumer.unsubscribeLite("a");
        send(clients, producer, "a8", "b8");
        Expect.equal("after the unsubscription", "b8", seen.await(41).get(40));
    }

    private static void start(Context context) throws Exception {
        var clients = GrpcClients.ofLite(context, Map.of());
        var producer = clients.producer();
        send(clients, producer, "a0", "a1", "b0", "b1", "c0", "c1");
        var seen = new GrpcSeen();
        var consumer = clients.litePush(seen::accept);
        consumer.subscribeLite("a");
        consumer.subscribeLite("b", OffsetOption.ofOffset(1));
        consumer.subscribeLite("c", OffsetOption.MAX_OFFSET);
        var remoting = Sent.message(clients.topic(), "c2");
        MessageAccessor.putProperty(remoting, "__LITE_TOPIC", "c");
        context.producer().send(remoting);
        Expect.equal("messages", Set.of("a0", "a1", "b1", "c2"), Set.copyOf(seen.await(4)));
    }

    private static void exclusive(Context context) throws Exception {
        var clients = GrpcClients.ofLite(context, Map.of("+lite.sub.model", "Exclusive"));
        var first = clients.litePush(new GrpcSeen()::accept);
        first.subscribeLite("a");
        var seen = new GrpcSeen();
        clients.litePush(seen::accept).subscribeLite("a");
        Expect.eventually("lite topics of the first client", Set.of(), first::getLiteTopicSet);
        send(clients, clients.producer(), "a0", "a1");
        Expect.equal("messages", List.of("a0", "a1"), seen.await(2));
    }

    private static void wildcard(Context context) throws Exception {
        var clients = GrpcClients.ofLite(context, Map.of("+lite.sub.wildcard", "true"));
        var producer = clients.producer();
        send(clients, producer, "a0");
        var seen = new GrpcSeen();
        clients.litePush(seen::accept);
        send(clients, producer, "b0");
        seen.awaitAll(List.of("a0", "b0"));
    }

    private static void deadLetter(Context context) throws Exception {
        var clients = GrpcClients.ofLite(context, Map.of());
        var seen = new GrpcSeen();
        clients.litePush(
                        message -> {
                            var result = seen.accept(message);
                            return text(message).equals("a0") ? ConsumeResult.FAILURE : result;
                        })
                .subscribeLite("a");
        send(clients, clients.producer(), "a0", "a1");
        Expect.equal("deliveries", List.of("a0", "a0", "a0", "a1"), seen.await(4));
        var letters = "%DLQ%" + clients.group();
        Expect.eventually(
                "dead letters",
                List.of(1L),
                () ->
                        Admins.admin().examineTopicStats(letters).getOffsetTable().values().stream()
                                .map(each -> each.getMaxOffset())
                                .toList());
    }

    private static void suspend(Context context) throws Exception {
        var clients = GrpcClients.ofLite(context, Map.of());
        send(clients, clients.producer(), "a0", "a1");
        var seen = new GrpcSeen();
        clients.litePush(
                        message -> {
                            seen.add(text(message) + ":" + message.getDeliveryAttempt());
                            if (seen.list().size() > 1) return ConsumeResult.SUCCESS;
                            return ConsumeResultSuspend.of(Duration.ofSeconds(1));
                        })
                .subscribeLite("a");
        // RocketMQ counts a suspended delivery as an attempt
        int next = GrpcClients.HAS_PROXY ? 2 : 1;
        Expect.equal("attempts", List.of("a0:1", "a0:" + next, "a1:" + next), seen.await(3));
    }

    private static void refused(Context context) throws Exception {
        var clients = GrpcClients.ofLite(context, Map.of("+lite.sub.client.quota", "1"));
        var consumer = clients.litePush(new GrpcSeen()::accept);
        refusedWith("40020", () -> consumer.subscribeLite("a.b"));
        refusedWith("40020", () -> send(clients, clients.producer(), ".0"));
        consumer.subscribeLite("a");
        refusedWith("QuotaExceeded", () -> consumer.subscribeLite("b"));
    }

    /** The calls of mqadmin's lite commands. */
    private static void reports(Context context) throws Exception {
        var clients = GrpcClients.ofLite(context, Map.of());
        var admin = Admins.admin();
        var broker = GrpcClients.brokers().get(0);
        var topic = clients.topic();
        var group = clients.group();
        var producer = clients.producer();
        var consumer = clients.litePush(new GrpcSeen()::accept);
        consumer.subscribeLite("a");
        send(clients, producer, "b0", "a0");
        Expect.eventually(
                "offset",
                1L,
                () ->
                        admin.getLiteGroupInfo(broker, group, "a", 5)
                                .getLiteTopicOffsetWrapper()
                                .getConsumerOffset());
        var lite = admin.getLiteTopicInfo(broker, topic, "a");
        Expect.equal("end", 1L, lite.getTopicOffset().getMaxOffset());
        var clientId = lite.getSubscriber().iterator().next().clientId;
        Expect.equal(
                "lite topics of the client",
                Set.of("%LMQ%$" + topic + "$a"),
                admin.getLiteClientInfo(broker, topic, group, clientId).getLiteTopicSet());
        Expect.equal("count", 2, admin.getParentTopicInfo(broker, topic).getLiteTopicCount());
        Expect.equal(
                "groups", Set.of(group), admin.getBrokerLiteInfo(broker).getGroupMeta().get(topic));
        admin.triggerLiteDispatch(broker, group, clientId);
        consumer.unsubscribeLite("a");
        send(clients, producer, "a1", "a2");
        Expect.eventually(
                "lags",
                List.of("a 2"),
                () ->
                        admin.getLiteGroupInfo(broker, group, null, 5).getLagCountTopK().stream()
                                .map(each -> each.getLiteTopic() + " " + each.getLagCount())
                                .toList());
    }

    private static void simple(Context context) throws Exception {
        var clients = GrpcClients.ofLite(context, Map.of());
        send(clients, clients.producer(), "b0", "a0", "a1");
        var consumer = clients.liteSimple();
        consumer.subscribeLite("a");
        for (var expected : List.of("a0", "a1")) {
            var message = consumer.receive(1, GrpcClients.INVISIBLE).get(0);
            Expect.equal("message", expected, text(message));
            consumer.changeInvisibleDuration(message, Duration.ofMinutes(1));
            consumer.ack(message);
        }
    }

    /** The first letter of a text is its lite topic. */
    private static void send(GrpcClients clients, Producer producer, String... texts)
            throws Exception {
        for (var text : texts)
            producer.send(clients.message(text).setLiteTopic(text.substring(0, 1)).build());
    }

    private GrpcLiteChecks() {}
}
