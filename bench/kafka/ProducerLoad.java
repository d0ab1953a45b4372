import java.util.Arrays;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * One producer of Kafka's Java client with its defaults. It sends as fast as it can, then at a fixed rate, and then
 * at that rate with a flush after each record. It prints a line of JSON when a window begins and when it ends.
 *
 * <p>Kafka's ProducerPerformance is not used: it has only whole milliseconds, and no warm-up by time.
 *
 * <p>Arguments: address, topic, bytes of a value, records/s of the later loads, and the seconds of: the warm-up of
 * the first load, that of the later ones, a window.
 */
public final class ProducerLoad {
    private static final int LATENCIES_MAX = 1 << 24;

    private final KafkaProducer<byte[], byte[]> producer;
    private final String topic;
    private final byte[] value;
    private final AtomicLong confirmed = new AtomicLong();
    private final AtomicLong refused = new AtomicLong();
    /** In microseconds, in the order of the confirmations. Only the thread of the producer writes. */
    private final int[] latencies = new int[LATENCIES_MAX];
    /** A flush sends a record without the wait of linger.ms. */
    private boolean flushesEach;

    private ProducerLoad(KafkaProducer<byte[], byte[]> producer, String topic, int bytes) {
        this.producer = producer;
        this.topic = topic;
        this.value = new byte[bytes];
        new Random(1).nextBytes(value);
    }

    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0]);
        var serializer = new ByteArraySerializer();
        try (var admin = Admin.create(config);
                var producer = new KafkaProducer<>(config, serializer, serializer)) {
            var load = new ProducerLoad(producer, args[1], Integer.parseInt(args[2]));
            long before = load.storedCount(admin);
            double windowS = Double.parseDouble(args[6]);
            load.measure("full", 0, Double.parseDouble(args[4]), windowS);
            load.measure("paced", Integer.parseInt(args[3]), Double.parseDouble(args[5]), windowS);
            load.flushesEach = true;
            load.measure("flushed", Integer.parseInt(args[3]), Double.parseDouble(args[5]), windowS);
            long stored = load.storedCount(admin) - before;
            if (stored != load.confirmed.get() || load.refused.get() > 0) {
                throw new IllegalStateException(
                        load.confirmed + " records were confirmed, " + load.refused + " refused, " + stored + " stored");
            }
        }
    }

    private void measure(String name, int perS, double warmS, double windowS) {
        send(perS, warmS);
        System.out.printf("{\"begin\":\"%s\"}%n", name);
        long beginNs = System.nanoTime();
        long first = confirmed.get();
        send(perS, windowS);
        int count = (int) (confirmed.get() - first);
        double seconds = (System.nanoTime() - beginNs) / 1e9;
        System.out.printf("{\"end\":\"%s\"}%n", name);
        producer.flush();
        int[] sorted = new int[Math.min(count, LATENCIES_MAX / 2)];
        for (int i = 0; i < sorted.length; i++) sorted[i] = latencies[(int) ((first + count - 1 - i) % LATENCIES_MAX)];
        Arrays.sort(sorted);
        System.out.printf(
                Locale.ROOT,
                "{\"result\":\"%s\",\"count\":%d,\"seconds\":%f,\"p50Us\":%d,\"p99Us\":%d}%n",
                name, count, seconds, sorted[sorted.length / 2], sorted[(int) (sorted.length * 0.99)]);
    }

    /** @param perS 0: as fast as possible */
    private void send(int perS, double seconds) {
        long beginNs = System.nanoTime();
        for (long i = 0; ; i++) {
            long dueNs = perS == 0 ? 0 : beginNs + i * 1_000_000_000L / perS;
            while (perS > 0 && System.nanoTime() < dueNs) LockSupport.parkNanos(dueNs - System.nanoTime());
            long sentNs = System.nanoTime();
            if (sentNs - beginNs >= seconds * 1e9) return;
            producer.send(new ProducerRecord<>(topic, value), (metadata, error) -> ended(sentNs, error));
            if (flushesEach) producer.flush();
        }
    }

    private void ended(long sentNs, Exception error) {
        if (error != null) {
            if (refused.getAndIncrement() == 0) System.err.println(error);
            return;
        }
        latencies[(int) (confirmed.get() % LATENCIES_MAX)] = (int) ((System.nanoTime() - sentNs) / 1000);
        confirmed.incrementAndGet();
    }

    private long storedCount(Admin admin) throws Exception {
        Map<TopicPartition, OffsetSpec> wanted = new HashMap<>();
        for (var info : producer.partitionsFor(topic)) {
            wanted.put(new TopicPartition(topic, info.partition()), OffsetSpec.latest());
        }
        return admin.listOffsets(wanted).all().get().values().stream().mapToLong(end -> end.offset()).sum();
    }
}
