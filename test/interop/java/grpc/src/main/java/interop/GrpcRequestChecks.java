package interop;

import static apache.rocketmq.v2.MessagingServiceGrpc.*;

import static interop.GrpcClients.receive;
import static interop.GrpcClients.refusedWith;
import static interop.GrpcClients.texts;

import apache.rocketmq.v2.ReceiveMessageResponse;

import org.apache.rocketmq.shaded.com.google.protobuf.TextFormat;

import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.zip.GZIPOutputStream;

/** Requests made by hand: what the Java client cannot send, and the codes of refusals. */
final class GrpcRequestChecks {
    private static final int OK = 20000;
    private static final AtomicInteger IDS = new AtomicInteger();
    private static final String ENDPOINTS =
            "endpoints { scheme: IPv4 addresses { host: '127.0.0.1' port: "
                    + GrpcClients.ENDPOINTS.split(":")[1]
                    + " } }";
    private static final String SIMPLE_CONSUMER =
            "client_type: SIMPLE_CONSUMER request_timeout { seconds: 3 } subscription { group { GROUP } "
                    + "subscriptions { topic { TOPIC } expression { type: TAG expression: '*' } } long_polling_timeout { seconds: 5 } }";
    private static final String ALL = " filter_expression { type: TAG expression: '*' } ";
    private static final String ONE =
            " batch_size: 1 invisible_duration { seconds: 60 } long_polling_timeout { seconds: 5 } ";

    static List<Check> all() {
        return List.of(
                Check.together("several-at-once", GrpcRequestChecks::severalAtOnce),
                Check.together("gzip", GrpcRequestChecks::gzip),
                Check.alone("refused-sends", GrpcRequestChecks::refusedSends),
                Check.together("refused-delays", GrpcRequestChecks::refusedDelays),
                Check.together("refused-receives", GrpcRequestChecks::refusedReceives),
                Check.together("refused-receipts", GrpcRequestChecks::refusedReceipts),
                Check.together("refused-others", GrpcRequestChecks::refusedOthers),
                Check.together("unimplemented", GrpcRequestChecks::unimplemented));
    }

    /** Several messages in one send, and several receipts in one acknowledgement. */
    private static void severalAtOnce(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        try (var raw = new GrpcRaw(clients)) {
            var sent =
                    raw.send(
                            "three messages",
                            OK,
                            message("a", ""),
                            message("b", ""),
                            message("c", ""));
            // RocketMQ's proxy returns one entry for all of them
            Expect.equal(
                    "results of the send", GrpcClients.HAS_PROXY ? 1 : 3, sent.getEntriesCount());
            Expect.equal(
                    "bodies",
                    List.of("a", "b", "c"),
                    texts(receive(clients.withGroup("other").simpleConsumer(), 3)));
            raw.announce("simple consumer", SIMPLE_CONSUMER);
            var responses =
                    raw.receive(
                            "three messages", ALL + ONE.replace("batch_size: 1", "batch_size: 32"));
            var receipts =
                    responses.stream()
                            .filter(ReceiveMessageResponse::hasMessage)
                            .map(GrpcRequestChecks::entry)
                            .toList();
            var acked =
                    raw.expect(
                            "three receipts",
                            OK,
                            getAckMessageMethod(),
                            "group { GROUP } topic { TOPIC } " + String.join(" ", receipts));
            Expect.equal("results of the acknowledgement", 3, acked.getEntriesCount());
        }
    }

    /** Other official clients compress large bodies like this. */
    private static void gzip(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var text = "packed ".repeat(1000);
        var packed = new ByteArrayOutputStream();
        try (var stream = new GZIPOutputStream(packed)) {
            stream.write(text.getBytes(StandardCharsets.UTF_8));
        }
        try (var raw = new GrpcRaw(clients)) {
            raw.send(
                    "gzip",
                    OK,
                    message(TextFormat.escapeBytes(packed.toByteArray()), "body_encoding: GZIP"));
        }
        var received = texts(receive(clients.simpleConsumer(), 1));
        Expect.that(
                received.equals(List.of(text)),
                () -> "another body of " + received.get(0).length() + " characters");
    }

    private static void refusedSends(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var many =
                IntStream.range(0, 129)
                        .mapToObj(at -> property("k" + at, "v"))
                        .collect(Collectors.joining());
        try (var raw = new GrpcRaw(clients)) {
            raw.send("no message", 40016);
            raw.send(
                    "topic with a space",
                    40002,
                    message("m", "").replace("{ TOPIC }", "{ name: 'a b' }"));
            raw.send(
                    "system topic",
                    40002,
                    message("m", "").replace("{ TOPIC }", "{ name: 'rmq_sys_wheel_timer' }"));
            raw.send(
                    "two topics",
                    40016,
                    message("m", ""),
                    message("m", "").replace("{ TOPIC }", "{ name: 'other' }"));
            raw.send(
                    "no message id",
                    40009,
                    "topic { TOPIC } body: 'm' system_properties { message_type: NORMAL }");
            raw.send("empty body", 41302, message("", ""));
            raw.send("large body", 41301, message("x".repeat(4 * 1024 * 1024 + 1), ""));
            raw.send("tag with a bar", 40004, message("m", "tag: 'a|b'"));
            raw.send("blank tag", 40004, message("m", "tag: ' '"));
            raw.send("blank key", 40005, message("m", "keys: ' '"));
            raw.send("key with a control character", 40005, message("m", "keys: 'a\\001b'"));
            raw.send(
                    "long message group",
                    40006,
                    message("m", "message_group: '" + "g".repeat(65) + "'"));
            raw.send("system property", 40007, message("m", "") + property("TAGS", "a"));
            raw.send(
                    "property with a control character",
                    40007,
                    message("m", "") + property("k", "a\\002b"));
            raw.send("129 properties", 43101, message("m", "") + many);
            raw.send(
                    "large properties",
                    43101,
                    message("m", "") + property("k", "v".repeat(16 * 1024)));
            raw.send("FIFO to a normal topic", 40014, typed("FIFO", "message_group: 'g'"));
            raw.send("delay to a normal topic", 40014, typed("DELAY", dueIn(60)));
            raw.send("transaction to a normal topic", 40014, typed("TRANSACTION", ""));
            raw.leaveOutClientId();
            raw.send("no client id", 40017, message("m", ""));
        }
        Expect.equal("messages in the topic", 0L, Admins.stored(clients.topic()));
    }

    private static void refusedDelays(Context context) throws Exception {
        try (var raw = new GrpcRaw(GrpcClients.of(context, "DELAY"))) {
            raw.send("delay of two days", 40012, typed("DELAY", dueIn(2 * 86_400)));
            raw.send("normal to a delay topic", 40014, message("m", ""));
            raw.send("delay in the past", OK, typed("DELAY", dueIn(-60)));
            raw.expect(
                    "bad recall handle",
                    orInternal(40000),
                    getRecallMessageMethod(),
                    "topic { TOPIC } recall_handle: 'bad'");
        }
    }

    private static void refusedReceives(Context context) throws Exception {
        try (var raw = new GrpcRaw(GrpcClients.of(context, "NORMAL"))) {
            raw.announce("simple consumer", SIMPLE_CONSUMER);
            expectReceive(
                    raw,
                    "short invisible time",
                    40011,
                    ALL + ONE.replace("seconds: 60", "nanos: 1000000"));
            expectReceive(
                    raw,
                    "long invisible time",
                    40011,
                    ALL + ONE.replace("seconds: 60", "seconds: 43201"));
            expectReceive(
                    raw,
                    "bad SQL",
                    orInternal(40010),
                    "filter_expression { type: SQL expression: 'a >' }" + ONE);
            expectReceive(
                    raw,
                    "bad tags",
                    40010,
                    "filter_expression { type: TAG expression: '||' }" + ONE);
            expectReceive(raw, "no message", 40401, ALL + ONE);
        }
    }

    private static void refusedReceipts(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var both = "group { GROUP } topic { TOPIC } ";
        var bad = "message_id: 'id' receipt_handle: 'bad' ";
        var expired =
                "message_id: 'id' receipt_handle: '0 1000 1000 0 0 "
                        + Admins.brokerName()
                        + " 0 0 0' ";
        var minute = "invisible_duration { seconds: 60 }";
        try (var raw = new GrpcRaw(clients)) {
            raw.announce("simple consumer", SIMPLE_CONSUMER);
            raw.expect(
                    "bad receipt",
                    orInternal(40013),
                    getAckMessageMethod(),
                    both + "entries { " + bad + "}");
            raw.expect(
                    "expired receipt",
                    40013,
                    getAckMessageMethod(),
                    both + "entries { " + expired + "}");
            raw.expect(
                    "bad receipt",
                    orInternal(40013),
                    getChangeInvisibleDurationMethod(),
                    both + bad + minute);
            raw.expect(
                    "expired receipt",
                    40013,
                    getChangeInvisibleDurationMethod(),
                    both + expired + minute);
            raw.expect(
                    "bad receipt",
                    orInternal(40013),
                    getForwardMessageToDeadLetterQueueMethod(),
                    both + bad);
            raw.send("one message", OK, message("m", ""));
            var received =
                    raw.receive("one message", ALL + ONE).stream()
                            .filter(ReceiveMessageResponse::hasMessage)
                            .findFirst()
                            .orElseThrow();
            var good = entry(received);
            var receipt = good.substring("entries {".length(), good.length() - 1);
            raw.expect(
                    "long invisible time",
                    40011,
                    getChangeInvisibleDurationMethod(),
                    both + receipt + "invisible_duration { seconds: 43201 }");
            raw.expect(
                    "good and expired receipts",
                    30000,
                    getAckMessageMethod(),
                    both + good + " entries { " + expired + "}");
            raw.expect("the same receipt again", OK, getAckMessageMethod(), both + good);
        }
    }

    private static void refusedOthers(Context context) throws Exception {
        try (var raw = new GrpcRaw(GrpcClients.of(context, "TRANSACTION"))) {
            raw.expect(
                    "topic with a space",
                    40002,
                    getQueryRouteMethod(),
                    "topic { name: 'a b' } " + ENDPOINTS);
            raw.expect("no topic", 40002, getQueryRouteMethod(), ENDPOINTS);
            raw.expect(
                    "group with a space",
                    40003,
                    getQueryAssignmentMethod(),
                    "topic { TOPIC } group { name: 'a b' } " + ENDPOINTS);
            var end = "topic { TOPIC } message_id: 'id' resolution: COMMIT source: SOURCE_CLIENT ";
            raw.expect("no transaction id", 40008, getEndTransactionMethod(), end);
            raw.expect(
                    "unknown transaction id",
                    orInternal(40008),
                    getEndTransactionMethod(),
                    end + "transaction_id: 'unknown'");
            raw.announce("producer", "client_type: PRODUCER publishing { topics { TOPIC } }");
            raw.expect("producer", OK, getHeartbeatMethod(), "client_type: PRODUCER");
            raw.expect("producer", OK, getNotifyClientTerminationMethod(), "");
            // TernMQ refuses the next call instead, because the client shows that reason
            if (GrpcClients.HAS_PROXY)
                refusedWith(
                        "INVALID_ARGUMENT",
                        () ->
                                raw.announce(
                                        "topic with a space",
                                        "client_type: PRODUCER publishing { topics { name: 'a b' } }"));
        }
    }

    private static void unimplemented(Context context) throws Exception {
        try (var raw = new GrpcRaw(GrpcClients.named(context, "t", "g"))) {
            for (var method :
                    List.of(
                            getPullMessageMethod(),
                            getUpdateOffsetMethod(),
                            getGetOffsetMethod(),
                            getQueryOffsetMethod()))
                refusedWith("UNIMPLEMENTED", () -> raw.stream("empty", method, ""));
        }
    }

    /** RocketMQ's proxy reports some errors of the client as its own. */
    private static int orInternal(int code) {
        return GrpcClients.HAS_PROXY ? 50001 : code;
    }

    private static void expectReceive(GrpcRaw raw, String name, int code, String fields)
            throws Exception {
        var status =
                raw.receive(name, fields).stream()
                        .filter(ReceiveMessageResponse::hasStatus)
                        .findFirst()
                        .orElseThrow();
        raw.expectCode(name, code, status.getStatus());
    }

    /**
     * @param fields further system properties
     */
    private static String message(String body, String fields) {
        var id = "01%032X".formatted(IDS.incrementAndGet());
        return "topic { TOPIC } body: '"
                + body
                + "' system_properties { message_id: '"
                + id
                + "' message_type: NORMAL "
                + fields
                + " }";
    }

    private static String typed(String type, String fields) {
        return message("m", fields).replace("NORMAL", type);
    }

    private static String dueIn(int seconds) {
        return "delivery_timestamp { seconds: "
                + (System.currentTimeMillis() / 1000 + seconds)
                + " }";
    }

    private static String property(String key, String value) {
        return " user_properties { key: '" + key + "' value: '" + value + "' }";
    }

    /** The entry of an acknowledgement. */
    private static String entry(ReceiveMessageResponse response) {
        var properties = response.getMessage().getSystemProperties();
        return "entries { message_id: '"
                + properties.getMessageId()
                + "' receipt_handle: '"
                + properties.getReceiptHandle()
                + "' }";
    }

    private GrpcRequestChecks() {}
}
