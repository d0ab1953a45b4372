package interop;

import static interop.Check.together;
import static interop.Records.*;

import static java.nio.charset.StandardCharsets.UTF_8;

import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidTopicException;
import org.apache.kafka.common.errors.RecordTooLargeException;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.record.TimestampType;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;

/** What a producer sends comes back unchanged, at the offsets that it was told. */
final class ProducerChecks {
    static List<Check> all() {
        return List.of(
                together("producer-defaults", ProducerChecks::defaults),
                together("gzip", context -> compressed(context, "gzip")),
                together("snappy", context -> compressed(context, "snappy")),
                together("lz4", context -> compressed(context, "lz4")),
                together("zstd", context -> compressed(context, "zstd")),
                together("acks-0", context -> acks(context, 0)),
                together("acks-1", context -> acks(context, 1)),
                together("keys-and-nulls", ProducerChecks::keysAndNulls),
                together("headers", ProducerChecks::headers),
                together("timestamps", ProducerChecks::timestamps),
                together("large-records", ProducerChecks::large),
                together("invalid-records", ProducerChecks::invalidRecords),
                together("invalid-records-in-large-request", ProducerChecks::invalidInLargeRequest),
                together("new-topic", ProducerChecks::newTopic));
    }

    private static void defaults(Context context) throws Exception {
        context.topic(3);
        var producer = context.producer();
        var results = new ArrayList<Future<RecordMetadata>>();
        for (int at = 0; at < 3000; at++)
            results.add(producer.send(new ProducerRecord<>(context.name, "key" + at % 50, at + "x".repeat(200))));
        var sent = new HashMap<Integer, List<String>>();
        for (int at = 0; at < results.size(); at++) {
            var stored = results.get(at).get();
            var values = sent.computeIfAbsent(stored.partition(), partition -> new ArrayList<>());
            Expect.equal("offset of record " + at, (long) values.size(), stored.offset());
            values.add(at + "x".repeat(200));
        }
        Expect.equal("partitions", 3, sent.size());
        sent.forEach(
                (partition, values) -> {
                    var offsets = expect(context.reader(new TopicPartition(context.name, partition)), values);
                    Expect.equal("offsets", range(0, values.size()), offsets);
                });
    }

    /** Has batches of many records, records of several blocks, and data that does not shrink. */
    private static void compressed(Context context, String codec) throws Exception {
        var partition = context.topic(1);
        var records = new ArrayList<ProducerRecord<byte[], byte[]>>();
        for (var text : numbered("the same words again and again ", 500))
            records.add(record(context, bytes("k"), bytes(text), header("h", bytes(text))));
        records.add(record(context, null, random(200_000)));
        records.add(record(context, null, bytes("0123456789".repeat(50_000))));
        roundTrip(context, partition, records, "compression.type=" + codec, "linger.ms=100");
    }

    private static void acks(Context context, int acks) throws Exception {
        var partition = context.topic(1);
        var values = numbered("v", 2000);
        send(context.producer("acks=" + acks, "batch.size=1000"), partition, values);
        Expect.equal("offsets", range(0, 2000), expect(context.reader(partition), values));
    }

    private static void keysAndNulls(Context context) throws Exception {
        var forms =
                Arrays.asList(
                        null, new byte[0], bytes("plain"), bytes("two words"), bytes(" "), bytes("订单-ü"),
                        new byte[] {0, 1, 2, -1, -2}, bytes("k".repeat(40_000)));
        var records = new ArrayList<ProducerRecord<byte[], byte[]>>();
        for (var key : forms) for (var value : forms) records.add(record(context, key, value));
        roundTrip(context, context.topic(1), records);
    }

    private static void headers(Context context) throws Exception {
        var many = numbered("h", 300).stream().map(name -> header(name, bytes(name))).toArray(Header[]::new);
        Header[][] forms = {
            {header("z", bytes("1")), header("a", bytes("2")), header("m", bytes("值 ü"))},
            {header("twice", bytes("1")), header("other", bytes("2")), header("twice", bytes("3"))},
            {header("null", null), header("empty", new byte[0]), header("", bytes("no name"))},
            {header("binary", new byte[] {0, 1, 2, -1}), header("a\u0001b\u0002", bytes("c\u0001d\u0002"))},
            {header("large", random(100_000)), header("text", bytes("t".repeat(40_000)))},
            // names that have a meaning in RocketMQ
            {header("TAGS", bytes("a")), header("KEYS", bytes("b")), header("UNIQ_KEY", bytes("c"))},
            {header("DELAY", bytes("18")), header("TRAN_MSG", bytes("true")), header("WAIT", bytes("false"))},
            {header("TIMER_DELAY_SEC", bytes("999")), header("REAL_TOPIC", bytes("other"))},
            many,
        };
        var records = new ArrayList<ProducerRecord<byte[], byte[]>>();
        for (var headers : forms) {
            records.add(record(context, bytes("key"), bytes("value"), headers));
            records.add(record(context, null, null, headers));
        }
        roundTrip(context, context.topic(1), records);
    }

    private static void timestamps(Context context) throws Exception {
        long now = System.currentTimeMillis();
        var records = new ArrayList<ProducerRecord<byte[], byte[]>>();
        for (long time : new long[] {now, 0, now + 60_000, 1, now - 400L * 86_400_000, now})
            records.add(new ProducerRecord<>(context.name, 0, time, null, bytes("v")));
        roundTrip(context, context.topic(1), records, "linger.ms=100");
    }

    private static void large(Context context) throws Exception {
        var partition = context.topic(1);
        var producer = context.byteProducer("max.request.size=10000000");
        refused(RecordTooLargeException.class, () -> producer.send(record(context, null, random(5_000_000))).get());
        var stored = producer.send(record(context, null, random(1_000_000))).get();
        Expect.equal("offset after the refusal", 0L, stored.offset());
        var value = take(context.byteReader(partition), 1).get(0).value();
        Expect.that(Arrays.equals(random(1_000_000), value), () -> "the value differs");
    }

    /** In a pattern, k is a record without a key, t one with a time in 1970, b both, and a dot a valid one. */
    private static void invalidRecords(Context context) throws Exception {
        context.topic(1, "cleanup.policy=compact", "compression.type=lz4", "message.timestamp.before.max.ms=3600000");
        var large = ".".repeat(18_000) + "k.";
        var cases = Map.of(
                ".k..", ".R..", "t...", "T...", "k.k.", "R.R.", ".t.t", ".R.R", ".kt.", ".RR.", "...b", "...R",
                large, large.replace('k', 'R'));
        var letters = Map.of("KafkaException", ".", "InvalidRecordException", "R", "InvalidTimestampException", "T");
        for (var codec : List.of("none", "gzip", "lz4")) {
            var producer = context.byteProducer("compression.type=" + codec, "linger.ms=60000", "batch.size=900000");
            for (var each : cases.entrySet()) {
                var results = new ArrayList<Future<RecordMetadata>>();
                for (var kind : each.getKey().split("")) {
                    var time = "tb".contains(kind) ? 1 : System.currentTimeMillis();
                    var key = "kb".contains(kind) ? null : bytes("k");
                    results.add(producer.send(new ProducerRecord<>(context.name, 0, time, key, bytes("v"))));
                }
                producer.flush();
                var errors = new StringBuilder();
                for (var result : results) errors.append(letters.getOrDefault(errorOf(result), errorOf(result)));
                Expect.equal("errors with " + codec, each.getValue(), errors.toString());
            }
            producer.send(record(context, bytes("k"), bytes("valid")));
            producer.close();
        }
        expect(context.reader(new TopicPartition(context.name, 0)), "valid", "valid", "valid");
    }

    /** The request has 18 MB, so TernMQ reads it in parts. */
    private static void invalidInLargeRequest(Context context) throws Exception {
        context.topic(6, "cleanup.policy=compact", "max.message.bytes=4000000");
        var producer = context.byteProducer(
                "linger.ms=60000", "batch.size=3100000", "max.request.size=30000000", "buffer.memory=40000000");
        var results = new ArrayList<Future<RecordMetadata>>();
        for (int at = 0; at < 12; at++) {
            var key = at == 3 ? null : bytes("k");
            results.add(producer.send(new ProducerRecord<>(context.name, at / 2, key, new byte[1_500_000])));
        }
        producer.flush();
        var errors = new TreeMap<Integer, String>();
        for (int at = 0; at < 12; at++) if (!errorOf(results.get(at)).isEmpty()) errors.put(at, errorOf(results.get(at)));
        Expect.equal("errors", Map.of(2, "KafkaException", 3, "InvalidRecordException"), errors);
    }

    private static String errorOf(Future<RecordMetadata> result) throws InterruptedException {
        try {
            result.get();
            return "";
        } catch (ExecutionException failure) {
            return failure.getCause().getClass().getSimpleName();
        }
    }

    private static void newTopic(Context context) throws Exception {
        var producer = context.producer();
        var partition = new TopicPartition("new.topic_1-a", 0);
        send(producer, partition, "first");
        expect(context.reader(partition), "first");
        refused(InvalidTopicException.class, () -> send(producer, new TopicPartition("no topic!", 0), "v"));
    }

    private static void roundTrip(
            Context context, TopicPartition partition, List<ProducerRecord<byte[], byte[]>> records, String... settings)
            throws Exception {
        var producer = context.byteProducer(settings);
        var results = records.stream().map(producer::send).toList();
        for (var result : results) result.get();
        var received = take(context.byteReader(partition), records.size());
        for (int at = 0; at < records.size(); at++) {
            var sent = records.get(at);
            var got = received.get(at);
            var what = " of record " + at;
            Expect.equal("offset" + what, (long) at, got.offset());
            Expect.equal("key" + what, shown(sent.key()), shown(got.key()));
            Expect.equal("value" + what, shown(sent.value()), shown(got.value()));
            Expect.equal("headers" + what, shown(sent.headers().toArray()), shown(got.headers().toArray()));
            Expect.equal("time" + what, results.get(at).get().timestamp(), got.timestamp());
            if (sent.timestamp() != null) Expect.equal("given time" + what, sent.timestamp(), got.timestamp());
            Expect.equal("kind of time" + what, TimestampType.CREATE_TIME, got.timestampType());
        }
    }

    static List<String> shown(Header[] headers) {
        return Arrays.stream(headers).map(each -> each.key() + "=" + shown(each.value())).toList();
    }

    static String shown(byte[] bytes) {
        if (bytes == null) return "null";
        if (bytes.length <= 64) return "0x" + HexFormat.of().formatHex(bytes);
        return bytes.length + " bytes with the hash " + Arrays.hashCode(bytes);
    }

    static ProducerRecord<byte[], byte[]> record(Context context, byte[] key, byte[] value, Header... headers) {
        return new ProducerRecord<>(context.name, 0, key, value, List.of(headers));
    }

    static Header header(String name, byte[] value) {
        return new RecordHeader(name, value);
    }

    static byte[] bytes(String text) {
        return text.getBytes(UTF_8);
    }

    static byte[] random(int size) {
        var bytes = new byte[size];
        new Random(size).nextBytes(bytes);
        return bytes;
    }

    private ProducerChecks() {}
}
