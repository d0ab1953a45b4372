package interop;

import static interop.Check.together;
import static interop.Records.*;

import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;

/** Fetches, and the search for offsets. */
final class ConsumerChecks {
    /** A fetch with these settings waits longer than a check does, unless records end it. */
    private static final String[] PATIENT = {"fetch.max.wait.ms=200000", "request.timeout.ms=220000"};

    static List<Check> all() {
        return List.of(
                together("seek", ConsumerChecks::seek),
                together("offsets-by-time", ConsumerChecks::byTime),
                together("long-polling", ConsumerChecks::longPolling),
                together("fetch-min-bytes", ConsumerChecks::minBytes),
                together("fetch-max-bytes", ConsumerChecks::maxBytes),
                together("out-of-range", ConsumerChecks::outOfRange),
                together("pattern", ConsumerChecks::pattern));
    }

    private static void seek(Context context) throws Exception {
        var partition = context.topic(1);
        var values = numbered("v", 100);
        send(context.producer("linger.ms=1000"), partition, values);
        var reader = context.reader(partition);
        Expect.equal("start", Map.of(partition, 0L), reader.beginningOffsets(List.of(partition)));
        Expect.equal("end", Map.of(partition, 100L), reader.endOffsets(List.of(partition)));
        for (int offset : new int[] {37, 99, 0}) {
            reader.seek(partition, offset);
            Expect.equal("offsets", range(offset, 100), expect(reader, values.subList(offset, 100)));
        }
        Expect.equal("lag", 0L, reader.currentLag(partition).orElse(-1));
    }

    /** The times are not in order, and are inside of batches. */
    private static void byTime(Context context) throws Exception {
        var partition = context.topic(1);
        var producer = context.producer("linger.ms=1000");
        long base = System.currentTimeMillis() - 3_600_000;
        for (var batch : new long[][] {{100, 300, 200}, {250, 900, 400}, {500}}) {
            for (long time : batch) producer.send(new ProducerRecord<>(context.name, 0, base + time, null, "v"));
            producer.flush();
        }
        var consumer = context.consumer();
        var found = new ArrayList<String>();
        for (long time : new long[] {0, 100, 101, 200, 300, 301, 450, 900, 901}) {
            var first = consumer.offsetsForTimes(Map.of(partition, base + time)).get(partition);
            found.add(first == null ? "none" : first.offset() + "@" + (first.timestamp() - base));
        }
        var expected = List.of("0@100", "0@100", "1@300", "1@300", "1@300", "4@900", "4@900", "4@900", "none");
        Expect.equal("offsets", expected, found);
        Expect.equal("the latest time", 4L, Context.offset(Admins.admin(), partition, OffsetSpec.maxTimestamp()));
    }

    private static void longPolling(Context context) throws Exception {
        var partition = context.topic(1);
        var producer = context.producer();
        var reader = context.reader(partition, PATIENT);
        reader.position(partition);
        for (var value : numbered("v", 3)) {
            Expect.equal("records before the send", 0, reader.poll(Duration.ofMillis(300)).count());
            send(producer, partition, value);
            expect(reader, value);
        }
        Expect.equal("responses to fetches", 3.0, metric(reader.metrics(), "fetch-total"));
    }

    private static void minBytes(Context context) throws Exception {
        var partition = context.topic(1);
        var producer = context.producer();
        var reader = context.reader(partition, Context.with(PATIENT, "fetch.min.bytes=10000"));
        reader.position(partition);
        send(producer, partition, "small");
        Expect.equal("records below the minimum", 0, reader.poll(Duration.ofSeconds(1)).count());
        send(producer, partition, "x".repeat(10_000));
        expect(reader, "small", "x".repeat(10_000));
    }

    /** Each record is larger than the limits, and no partition may starve. */
    private static void maxBytes(Context context) throws Exception {
        var partitions = List.of(context.topic(2), new TopicPartition(context.name, 1));
        var producer = context.producer();
        for (var partition : partitions) send(producer, partition, numbered("x".repeat(20_000), 5));
        var reader = context.reader(partitions.get(0), "fetch.max.bytes=1000", "max.partition.fetch.bytes=500");
        reader.assign(partitions);
        take(reader, 10);
        for (var partition : partitions) Expect.equal("position", 5L, reader.position(partition));
        Expect.between("largest fetch", 20_000, 21_000, (long) metric(reader.metrics(), "fetch-size-max"));
    }

    private static void outOfRange(Context context) throws Exception {
        var partition = context.topic(1);
        send(context.producer(), partition, "a", "b");
        var strict = context.reader(partition, "auto.offset.reset=none");
        strict.seek(partition, 3);
        refused(OffsetOutOfRangeException.class, () -> take(strict, 1));
        var resetting = context.reader(partition);
        resetting.seek(partition, 1000);
        expect(resetting, "a", "b");
    }

    private static void pattern(Context context) throws Exception {
        var producer = context.producer();
        var consumer = context.consumer(context.inGroup("metadata.max.age.ms=500", "heartbeat.interval.ms=300"));
        consumer.subscribe(Pattern.compile("pattern\\..*"));
        for (var topic : List.of("pattern.one", "pattern.two")) {
            send(producer, Context.create(Admins.admin(), topic, 1), topic);
            expect(consumer, topic);
            consumer.commitSync();
        }
    }

    private ConsumerChecks() {}
}
