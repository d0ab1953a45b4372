package interop;

import static interop.GrpcClients.receive;
import static interop.GrpcClients.refusedWith;
import static interop.GrpcClients.text;
import static interop.GrpcClients.texts;

import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;

import java.nio.ByteBuffer;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.stream.IntStream;

/** The types of messages, from the producer to a simple consumer. */
final class GrpcSendChecks {
    private static final int BODY_BYTES_MAX = 4 * 1024 * 1024;

    static List<Check> all() {
        return List.of(
                Check.together("transaction", GrpcSendChecks::transaction),
                Check.together("recall", GrpcSendChecks::recall),
                Check.together("delay", GrpcSendChecks::delay),
                Check.together("normal", GrpcSendChecks::normal),
                Check.alone("many", GrpcSendChecks::many),
                Check.alone("large-body", GrpcSendChecks::largeBody),
                Check.together("type-check", GrpcSendChecks::typeCheck),
                Check.alone("new-topic", GrpcSendChecks::newTopic));
    }

    private static void normal(Context context) throws Exception {
        sendAndReceive(GrpcClients.of(context, "NORMAL"));
    }

    static void sendAndReceive(GrpcClients clients) throws Exception {
        long startMs = System.currentTimeMillis();
        var sent =
                clients.message("grüße 你好")
                        .setTag("a")
                        .setKeys("k1", "k2")
                        .addProperty("colour", "grün");
        var id = clients.producer().send(sent.build()).getMessageId();
        var consumer = clients.simpleConsumer();
        var message = receive(consumer, 1).get(0);
        Expect.equal("body", "grüße 你好", text(message));
        Expect.equal("id", id, message.getMessageId());
        Expect.equal("topic", clients.topic(), message.getTopic());
        Expect.equal("tag", Optional.of("a"), message.getTag());
        Expect.equal("keys", List.of("k1", "k2"), message.getKeys().stream().sorted().toList());
        Expect.equal("properties", Map.of("colour", "grün"), message.getProperties());
        Expect.equal("attempt", 1, message.getDeliveryAttempt());
        Expect.equal("message group", Optional.empty(), message.getMessageGroup());
        Expect.equal("delivery time", Optional.empty(), message.getDeliveryTimestamp());
        Expect.between("born", startMs, System.currentTimeMillis(), message.getBornTimestamp());
        consumer.ack(message);
    }

    /** Simultaneous sends. Beside other checks they can time out, and the client repeats them. */
    private static void many(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var producer = clients.producer();
        var texts = numbered("m", 200);
        var sends =
                texts.stream()
                        .map(text -> producer.sendAsync(clients.message(text).build()))
                        .toList();
        for (var send : sends) send.get();
        var consumer = clients.simpleConsumer();
        var messages = receive(consumer, texts.size());
        Expect.equal("bodies", texts, texts(messages));
        for (var ack : messages.stream().map(consumer::ackAsync).toList()) ack.get();
        Expect.eventually("lag", 0L, () -> Admins.lag(clients.group(), clients.topic()));
    }

    /** The client learns the limit from the server. */
    private static void largeBody(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var producer = clients.producer();
        var body = new byte[BODY_BYTES_MAX];
        new Random(1).nextBytes(body);
        producer.send(clients.message("m").setBody(body).build());
        // on a slow machine the client repeats the send
        int count = (int) Admins.stored(clients.topic());
        var received = receive(clients.simpleConsumer(), Math.max(count, 1)).get(0).getBody();
        Expect.that(ByteBuffer.wrap(body).equals(received), () -> "the body differs: " + received);
        var tooLarge = clients.message("m").setBody(new byte[BODY_BYTES_MAX + 1]).build();
        refusedWith("max size=" + BODY_BYTES_MAX, () -> producer.send(tooLarge));
    }

    private static void delay(Context context) throws Exception {
        var clients = GrpcClients.of(context, "DELAY");
        var producer = clients.producer();
        var consumer = clients.simpleConsumer();
        long dueMs = secondsFromNow(4);
        producer.send(clients.message("due").setDeliveryTimestamp(dueMs).build());
        var message = receive(consumer, 1).get(0);
        // the timers of RocketMQ have a precision of a second
        Expect.between("time of arrival", dueMs - 1000, Long.MAX_VALUE, System.currentTimeMillis());
        Expect.equal("body", "due", text(message));
        Expect.equal("delivery time", Optional.of(dueMs), message.getDeliveryTimestamp());
    }

    /** The message that is due after the recalled one arrives alone. */
    private static void recall(Context context) throws Exception {
        var clients = GrpcClients.of(context, "DELAY");
        var producer = clients.producer();
        var consumer = clients.simpleConsumer();
        long dueMs = secondsFromNow(12);
        var receipt =
                producer.send(clients.message("recalled").setDeliveryTimestamp(dueMs).build());
        var recalled = producer.recallMessage(clients.topic(), receipt.getRecallHandle());
        Expect.equal("id", receipt.getMessageId(), recalled.getMessageId());
        producer.send(clients.message("kept").setDeliveryTimestamp(dueMs + 2000).build());
        Expect.equal("bodies", List.of("kept"), texts(receive(consumer, 1)));
        Expect.equal("messages in the topic", 1L, Admins.stored(clients.topic()));
    }

    private static void transaction(Context context) throws Exception {
        transactions(GrpcClients.of(context, "TRANSACTION"));
    }

    /**
     * Two transactions are ended by the producer. Two are orphans, and the server asks about them.
     */
    static void transactions(GrpcClients clients) throws Exception {
        var asked = new GrpcSeen();
        var producer =
                clients.producer(
                        message -> {
                            asked.add(describe(message));
                            if (text(message).equals("orphan to commit"))
                                return TransactionResolution.COMMIT;
                            if (text(message).equals("orphan to drop"))
                                return TransactionResolution.ROLLBACK;
                            return TransactionResolution.UNKNOWN;
                        });
        for (var text : List.of("rolled back", "committed", "orphan to drop", "orphan to commit")) {
            var transaction = producer.beginTransaction();
            producer.send(
                    clients.message(text).setTag("t").addProperty("p", "v").build(), transaction);
            if (text.equals("rolled back")) transaction.rollback();
            if (text.equals("committed")) transaction.commit();
        }
        var fields = " " + clients.topic() + " t v";
        asked.awaitAll(List.of("orphan to drop" + fields, "orphan to commit" + fields));
        // RocketMQ commits twice if it asks twice
        var seen = new GrpcSeen();
        clients.push(seen::accept);
        var committed = List.of("committed", "orphan to commit");
        seen.awaitAll(committed);
        Thread.sleep(Inbox.SILENCE_MS);
        Expect.equal("bodies", committed, seen.list().stream().distinct().sorted().toList());
    }

    /** The client refuses these itself, because the route has the type of the topic. */
    private static void typeCheck(Context context) throws Exception {
        var clients = GrpcClients.of(context, "FIFO");
        var producer = clients.producer();
        refusedWith(
                "message type not match", () -> producer.send(clients.message("normal").build()));
        Expect.equal("messages in the topic", 0L, Admins.stored(clients.topic()));
    }

    /** Neither the topic nor the group exists. The new topic accepts all types. */
    private static void newTopic(Context context) throws Exception {
        var clients = GrpcClients.named(context, "t", "g");
        var producer = clients.producer();
        producer.send(clients.message("normal").build());
        producer.send(clients.message("fifo").setMessageGroup("order").build());
        producer.send(clients.message("delay").setDeliveryTimestamp(secondsFromNow(1)).build());
        var transaction = producer.beginTransaction();
        producer.send(clients.message("transaction").build(), transaction);
        transaction.commit();
        var expected = List.of("delay", "fifo", "normal", "transaction");
        Expect.equal("bodies", expected, texts(receive(clients.simpleConsumer(), 4)));
    }

    /** Texts whose alphabetical order is that of their numbers. */
    static List<String> numbered(String stem, int count) {
        return IntStream.range(0, count).mapToObj(at -> "%s%04d".formatted(stem, at)).toList();
    }

    private static String describe(MessageView message) {
        var tag = message.getTag().orElse("");
        return String.join(
                " ", text(message), message.getTopic(), tag, message.getProperties().get("p"));
    }

    private static long secondsFromNow(int seconds) {
        return (System.currentTimeMillis() / 1000 + seconds) * 1000;
    }

    private GrpcSendChecks() {}
}
