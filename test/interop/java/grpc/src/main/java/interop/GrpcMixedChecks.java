package interop;

import static interop.GrpcClients.receive;
import static interop.GrpcClients.text;
import static interop.GrpcSendChecks.numbered;

import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.common.message.MessageRequestMode;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** gRPC clients together with clients of the remoting protocol. */
final class GrpcMixedChecks {
    private static final int ANSWER_MS_MAX = 10_000;

    static List<Check> all() {
        return List.of(
                Check.together("from-remoting", GrpcMixedChecks::fromRemoting),
                Check.together("to-remoting", GrpcMixedChecks::toRemoting),
                Check.together("group-with-pop", GrpcMixedChecks::groupWithPop),
                Check.together("group-with-pull", GrpcMixedChecks::groupWithPull));
    }

    /** The remoting client compresses the long body with zlib. */
    private static void fromRemoting(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var producer = context.producer();
        var consumer = clients.simpleConsumer();
        for (var text : List.of("short", "long ".repeat(2000))) {
            var sent = Sent.message(clients.topic(), text);
            sent.setTags("a");
            sent.setKeys(List.of("k1", "k2"));
            sent.putUserProperty("colour", "grün");
            var id = producer.send(sent).getMsgId();
            var message = receive(consumer, 1).get(0);
            Expect.that(
                    text.equals(text(message)),
                    () -> "another body than that of " + text.length() + " bytes");
            Expect.equal("id", id, message.getMessageId().toString());
            Expect.equal("tag", Optional.of("a"), message.getTag());
            Expect.equal("keys", List.of("k1", "k2"), List.copyOf(message.getKeys()));
            Expect.equal("properties", Map.of("colour", "grün"), message.getProperties());
            consumer.ack(message);
        }
    }

    private static void toRemoting(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var sent =
                clients.message("grüße")
                        .setTag("a")
                        .setKeys("k1", "k2")
                        .addProperty("colour", "grün");
        var id = clients.producer().send(sent.build()).getMessageId().toString();
        var inbox = new Inbox();
        var consumer = context.pushConsumer(clients.group());
        consumer.subscribe(clients.topic(), "a");
        consumer.registerMessageListener(inbox.concurrently());
        consumer.start();
        inbox.awaitAll(List.of("grüße"));
        var message = inbox.messages().get(0);
        Expect.equal(
                "id, tag, keys and property",
                List.of(id, "a", "k1 k2", "grün"),
                List.of(
                        message.getMsgId(),
                        message.getTags(),
                        message.getKeys(),
                        message.getUserProperty("colour")));
        Expect.eventually(
                "messages with the key",
                1,
                () ->
                        Admins.admin()
                                .queryMessage(clients.topic(), "k2", 8, 0, Long.MAX_VALUE)
                                .getMessageList()
                                .size());
    }

    /** Both members pop, so each message goes to one of them. */
    private static void groupWithPop(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        Admins.admin()
                .setMessageRequestMode(
                        Admins.broker(),
                        clients.topic(),
                        clients.group(),
                        MessageRequestMode.POP,
                        0,
                        ANSWER_MS_MAX);
        var remoting = context.pushConsumer(clients.group());
        remoting.setClientRebalance(false);
        var seen = new GrpcSeen();
        var sent = shareWith(remoting, clients, seen);
        Expect.equal("bodies", sent, seen.list().stream().sorted().toList());
    }

    /**
     * The remoting member pulls, and does not know what the other has popped. Messages can go to
     * both.
     */
    private static void groupWithPull(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var seen = new GrpcSeen();
        var sent = shareWith(context.pushConsumer(clients.group()), clients, seen);
        Thread.sleep(Inbox.SILENCE_MS);
        System.out.println(
                "group-with-pull: "
                        + sent.size()
                        + " messages, "
                        + seen.list().size()
                        + " deliveries");
    }

    /** Sends until both members have got messages, and waits for all. @return the texts, sorted */
    private static List<String> shareWith(
            DefaultMQPushConsumer remoting, GrpcClients clients, GrpcSeen seen) throws Exception {
        var served = new GrpcSeen();
        clients.push(
                message -> {
                    served.add("gRPC");
                    return seen.accept(message);
                });
        remoting.subscribe(clients.topic(), "*");
        remoting.registerMessageListener(
                (MessageListenerConcurrently)
                        (batch, ignored) -> {
                            served.add("remoting");
                            for (var message : batch) seen.add(Inbox.idOf(message));
                            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
                        });
        remoting.start();
        var producer = clients.producer();
        var sent = new ArrayList<String>();
        for (var text : numbered("m", 2000)) {
            if (sent.size() >= 40 && served.list().stream().distinct().count() == 2) break;
            producer.send(clients.message(text).build());
            sent.add(text);
            Thread.sleep(25);
        }
        served.awaitAll(List.of("gRPC", "remoting"));
        seen.awaitAll(sent);
        return sent;
    }

    private GrpcMixedChecks() {}
}
