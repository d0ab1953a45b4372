import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.StringJoiner;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.LongSupplier;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The loads in which a server gains from storing batches whole: it sends compressed JSON, reads the topic that
 * ProducerLoad has filled, and reads the compressed one. It prints the same lines as ProducerLoad.
 *
 * <p>Arguments: address, the filled topic, and the seconds of a warm-up and of a window.
 */
public final class BatchLoad {
    private static final String TOPIC = "bench-lz4";
    private static final int DEFAULT_FETCH_BYTES = 50 << 20;

    private final String address;
    private final double warmS;
    private final double windowS;
    /** Many more than a batch has, so that compression finds no repeated value. */
    private final byte[][] values = new byte[20_011][];
    private long sentCount;
    private long sentBytes;

    private BatchLoad(String address, double warmS, double windowS) {
        this.address = address;
        this.warmS = warmS;
        this.windowS = windowS;
        var random = new Random(1);
        for (int i = 0; i < values.length; i++) values[i] = order(random, i).getBytes(StandardCharsets.UTF_8);
    }

    public static void main(String[] args) {
        var load = new BatchLoad(args[0], Double.parseDouble(args[2]), Double.parseDouble(args[3]));
        load.produce();
        load.readPlain(args[1]);
        load.readCompressed();
    }

    private void produce() {
        Map<String, Object> config = Map.of("bootstrap.servers", address, "compression.type", "lz4", "batch.size", 65_536,
                // a longer queue in the client would only lengthen the window
                "buffer.memory", 4 << 20);
        try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.partitionsFor(TOPIC);
            send(producer, warmS);
            measure("compressed", () -> send(producer, windowS));
        }
    }

    private void readPlain(String topic) {
        // one batch per fetch: a server compiles the code of a request only after thousands of them
        try (var reader = new Reader(topic, 1)) {
            reader.read(warmS);
        }
        try (var reader = new Reader(topic, DEFAULT_FETCH_BYTES)) {
            reader.read(warmS / 4);
            measure("backlog", () -> reader.read(windowS));
        }
    }

    private void readCompressed() {
        try (var reader = new Reader(TOPIC, DEFAULT_FETCH_BYTES)) {
            while (reader.count < reader.storedCount) reader.poll();
            if (reader.count != sentCount || reader.bytes != sentBytes) {
                throw new IllegalStateException("sent " + sentCount + " records with " + sentBytes + " bytes, but read "
                        + reader.count + " with " + reader.bytes);
            }
            measure("compressedBacklog", () -> reader.read(windowS));
        }
    }

    private void measure(String name, LongSupplier load) {
        System.out.printf("{\"begin\":\"%s\"}%n", name);
        long beginNs = System.nanoTime();
        long count = load.getAsLong();
        double seconds = (System.nanoTime() - beginNs) / 1e9;
        System.out.printf("{\"end\":\"%s\"}%n", name);
        System.out.printf(
                Locale.ROOT, "{\"result\":\"%s\",\"count\":%d,\"seconds\":%f,\"sentCount\":%d}%n", name, count, seconds, sentCount);
    }

    /** @return the number of records, which are all confirmed */
    private long send(KafkaProducer<byte[], byte[]> producer, double seconds) {
        var failure = new AtomicReference<Exception>();
        long first = sentCount;
        for (long beginNs = System.nanoTime(); System.nanoTime() - beginNs < seconds * 1e9; sentCount++) {
            byte[] key = ("order-" + (10_000_000 + sentCount)).getBytes(StandardCharsets.UTF_8);
            byte[] value = values[(int) (sentCount % values.length)];
            sentBytes += value.length;
            producer.send(new ProducerRecord<>(TOPIC, key, value), (metadata, error) -> failure.compareAndSet(null, error));
        }
        producer.flush();
        if (failure.get() != null) throw new IllegalStateException("a record was refused", failure.get());
        return sentCount - first;
    }

    /** An order event of about 440 bytes. */
    private static String order(Random random, int index) {
        var items = new StringJoiner(",");
        for (int left = random.nextInt(3); left >= 0; left--) {
            items.add("{'sku':'SKU-" + random.nextInt(5000)
                    + "','category':'" + any(random, "books", "garden", "toys", "electronics")
                    + "','quantity':" + (1 + random.nextInt(4)) + ",'unitPrice':" + random.nextInt(200) + ".99}");
        }
        String text = "{'eventId':'" + new UUID(random.nextLong(), random.nextLong())
                + "','type':'order." + any(random, "created", "paid", "shipped")
                + "','time':'" + Instant.ofEpochMilli(1_790_000_000_000L + index * 7L)
                + "','customer':{'id':" + random.nextInt(1_000_000) + ",'tier':'" + any(random, "basic", "plus", "business")
                + "','country':'" + any(random, "DE", "US", "CN", "BR", "IN") + "'},'items':[" + items
                + "],'payment':{'method':'" + any(random, "card", "invoice", "wallet")
                + "','currency':'" + any(random, "EUR", "USD") + "','total':" + random.nextInt(90_000) / 100.0
                + "},'source':{'service':'checkout','version':'4.12." + random.nextInt(3)
                + "','channel':'" + any(random, "web", "ios", "android") + "'}}";
        return text.replace('\'', '"');
    }

    private static String any(Random random, String... words) {
        return words[random.nextInt(words.length)];
    }

    /** Reads all partitions of a topic, and begins again at their end. */
    private final class Reader implements AutoCloseable {
        final long storedCount;
        long count;
        long bytes;
        private final KafkaConsumer<byte[], byte[]> consumer;

        Reader(String topic, int fetchBytes) {
            Map<String, Object> config = Map.of("bootstrap.servers", address, "fetch.max.bytes", fetchBytes,
                    // the fetch that waits at the end of the topic delays the next pass
                    "fetch.max.wait.ms", 10);
            consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
            var partitions = consumer.partitionsFor(topic).stream().map(info -> new TopicPartition(topic, info.partition())).toList();
            consumer.assign(partitions);
            storedCount = consumer.endOffsets(partitions).values().stream().mapToLong(Long::longValue).sum();
        }

        long read(double seconds) {
            long first = count;
            for (long beginNs = System.nanoTime(); System.nanoTime() - beginNs < seconds * 1e9; ) poll();
            return count - first;
        }

        void poll() {
            if (count % storedCount == 0) consumer.seekToBeginning(List.of());
            var records = consumer.poll(Duration.ofSeconds(60));
            if (records.isEmpty()) throw new IllegalStateException("got no record after " + count + " of " + storedCount);
            for (var record : records) bytes += record.value().length;
            count += records.count();
        }

        @Override
        public void close() {
            consumer.close();
        }
    }
}
