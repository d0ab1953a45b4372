package interop;

import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.TopicPartition;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import java.util.stream.LongStream;

/** Sends and receives records for the checks. */
final class Records {
    static final Duration POLL = Duration.ofMillis(100);

    static List<String> numbered(String stem, int count) {
        return IntStream.range(0, count).mapToObj(at -> stem + at).toList();
    }

    static List<Long> range(long from, long to) {
        return LongStream.range(from, to).boxed().toList();
    }

    /** Sends without a pause, so that batches form. @return the offsets */
    static List<Long> send(Producer<String, String> producer, TopicPartition to, List<String> values)
            throws Exception {
        var results = new ArrayList<Future<RecordMetadata>>();
        for (var value : values)
            results.add(producer.send(new ProducerRecord<>(to.topic(), to.partition(), null, value)));
        producer.flush();
        var offsets = new ArrayList<Long>();
        for (var result : results) offsets.add(result.get().offset());
        return offsets;
    }

    static List<Long> send(Producer<String, String> producer, TopicPartition to, String... values)
            throws Exception {
        return send(producer, to, List.of(values));
    }

    /** Polls until there are this many records, and fails if there are more. */
    static <K, V> List<ConsumerRecord<K, V>> take(Consumer<K, V> consumer, int count) {
        long deadline = System.nanoTime() + Expect.SECONDS_MAX * 1_000_000_000L;
        var records = new ArrayList<ConsumerRecord<K, V>>();
        while (records.size() < count && System.nanoTime() < deadline)
            consumer.poll(POLL).forEach(records::add);
        Expect.equal("number of records", count, records.size());
        return records;
    }

    /** Checks that the next records have these values. @return their offsets */
    static List<Long> expect(Consumer<String, String> consumer, List<String> values) {
        var records = take(consumer, values.size());
        for (int at = 0; at < values.size(); at++)
            Expect.equal("value " + at, values.get(at), records.get(at).value());
        return records.stream().map(ConsumerRecord::offset).toList();
    }

    static List<Long> expect(Consumer<String, String> consumer, String... values) {
        return expect(consumer, List.of(values));
    }

    /** Checks that the action fails with this exception, or with one that it has caused. */
    static void refused(Class<? extends Throwable> expected, Expect.Action action) {
        try {
            action.run();
        } catch (Exception failure) {
            for (Throwable each = failure; each != null; each = each.getCause())
                if (expected.isInstance(each)) return;
            throw new AssertionError("expected " + expected.getSimpleName() + ", got " + failure, failure);
        }
        throw new AssertionError("expected " + expected.getSimpleName() + ", but it succeeded");
    }

    /** The highest value of a client's metrics of this name, or 0. */
    static double metric(Map<MetricName, ? extends Metric> metrics, String name) {
        return metrics.values().stream()
                .filter(each -> each.metricName().name().equals(name))
                .mapToDouble(each -> (Double) each.metricValue())
                .filter(Double::isFinite)
                .max()
                .orElse(0);
    }

    private Records() {}
}
