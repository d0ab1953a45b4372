import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.StringJoiner;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.ToLongFunction;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * For each shape of shapes.ts: fills new topics, reads them as a backlog, and then follows a steady producer. It prints
 * the same lines as ProducerLoad.
 *
 * <p>Arguments: address, certificate of the CA ("" for no TLS and no users), the seconds of the first warm-up, of each
 * later one, of a window and until the size on disk is read, and the shapes.
 */
public final class ShapeLoad {
    private record Shape(String name, int topics, int partitions, int size, String codec, int batchBytes, int groups, int livePerS,
            Map<String, String> configs) {
        static Shape of(String text) {
            String[] words = text.split(";", -1);
            String[] config = words[8].split("=");
            return new Shape(words[0], Integer.parseInt(words[1]), Integer.parseInt(words[2]), Integer.parseInt(words[3]), words[4],
                    Integer.parseInt(words[5]), Integer.parseInt(words[6]), Integer.parseInt(words[7]),
                    config.length == 2 ? Map.of(config[0], config[1]) : Map.of());
        }
    }

    /** A server compiles the code of a request only after thousands of them. */
    private static final Shape SMALL_REQUESTS = new Shape("warm-up", 1, 4, 100, "none", 256, 1, 5000, Map.of());
    private static final double STALL_S = 120;
    private static final ExecutorService THREADS = Executors.newCachedThreadPool();
    private static Map<String, Object> client;
    private static int shapeCount;

    private final Shape shape;
    private final List<String> topics;
    private final List<Group> groups = new ArrayList<>();
    private final KafkaProducer<byte[], byte[]> producer;
    /** Many more than a batch has, so that compression finds no repeated value. */
    private final byte[][] values;
    private long sentCount;
    private long sentBytes;

    private ShapeLoad(Shape shape, Admin admin) throws Exception {
        this.shape = shape;
        String prefix = "shape-" + ProcessHandle.current().pid() + "-" + shapeCount++ + "-";
        topics = IntStream.range(0, shape.topics).mapToObj(i -> prefix + i).toList();
        admin.createTopics(topics.stream().map(name -> new NewTopic(name, Optional.of(shape.partitions), Optional.empty())
                .configs(shape.configs)).toList()).all().get();
        values = new byte[shape.size > 1024 ? 101 : 20_011][shape.size];
        var random = new Random(1);
        for (int i = 0; i < values.length; i++) {
            if (shape.size > 0) random.nextBytes(values[i]);
            else values[i] = order(random, i).getBytes(StandardCharsets.UTF_8);
        }
        // each partition needs an open batch. A longer queue in the client would only lengthen the window
        long memory = (4 << 20) + 2L * shape.topics * shape.partitions * shape.batchBytes;
        producer = new KafkaProducer<>(
                with(client, Map.of("compression.type", shape.codec, "batch.size", shape.batchBytes, "buffer.memory", memory,
                        "retry.backoff.ms", 1)),
                new ByteArraySerializer(), new ByteArraySerializer());
        for (int i = 0; i < shape.groups; i++) groups.add(new Group(prefix + "group-" + i));
        for (String topic : topics) producer.partitionsFor(topic);
    }

    public static void main(String[] args) throws Exception {
        Map<String, Object> plain = Map.of("bootstrap.servers", args[0]);
        boolean isSecure = !args[1].isEmpty();
        client = isSecure ? login(plain, args[1], "SCRAM-SHA-256", "scram.ScramLoginModule", "shop") : plain;
        try (var admin = Admin.create(isSecure ? login(plain, args[1], "PLAIN", "plain.PlainLoginModule", "root") : plain)) {
            if (isSecure) createUser(admin);
            var first = new ShapeLoad(SMALL_REQUESTS, admin);
            for (double endS = nowS() + Double.parseDouble(args[2]); nowS() < endS; ) first.follow(0.5);
            first.close();
            for (int i = 6; i < args.length; i++) {
                var load = new ShapeLoad(Shape.of(args[i]), admin);
                load.run(Double.parseDouble(args[3]), Double.parseDouble(args[4]), Double.parseDouble(args[5]));
                load.close();
            }
        } finally {
            THREADS.shutdownNow();
        }
    }

    private static Map<String, Object> login(Map<String, Object> plain, String ca, String mechanism, String module, String user) {
        String jaas = "org.apache.kafka.common.security.%s required username=\"%s\" password=\"%<s-secret\";".formatted(module, user);
        return with(plain, Map.of("security.protocol", "SASL_SSL", "ssl.truststore.type", "PEM", "ssl.truststore.location", ca,
                "sasl.mechanism", mechanism, "sasl.jaas.config", jaas));
    }

    private static void createUser(Admin admin) throws Exception {
        var scram = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096);
        admin.alterUserScramCredentials(List.of(new UserScramCredentialUpsertion("shop", scram, "shop-secret"))).all().get();
        admin.createAcls(List.of(allow(ResourceType.TOPIC, AclOperation.WRITE), allow(ResourceType.TOPIC, AclOperation.READ),
                allow(ResourceType.GROUP, AclOperation.READ))).all().get();
    }

    private static AclBinding allow(ResourceType type, AclOperation operation) {
        return new AclBinding(new ResourcePattern(type, "shape-", PatternType.PREFIXED),
                new AccessControlEntry("User:shop", "*", operation, AclPermissionType.ALLOW));
    }

    private void run(double warmS, double windowS, double settleS) throws Exception {
        measure("disk", () -> {
            send(warmS, 0);
            measure("produce", () -> send(windowS, 0));
            double settledS = nowS() + settleS;
            sum(inGroups(group -> group.readBacklog(warmS)));
            measure("backlog", () -> sum(inGroups(group -> group.readBacklog(windowS))));
            while (nowS() < settledS) Thread.sleep(100);
            return sentCount;
        });
        if (shape.livePerS == 0) return;
        follow(warmS);
        measure("live", () -> follow(windowS));
    }

    private void close() {
        producer.close();
        for (var group : groups) group.consumer.close();
    }

    private void measure(String window, Callable<Long> load) throws Exception {
        String name = shape.name + ": " + window;
        var group = groups.get(0);
        double bytesBefore = group.incomingBytes();
        double requestsBefore = requests();
        long countBefore = group.count;
        boolean isOfDisk = window.equals("disk");
        mark("begin", name, isOfDisk);
        double beginS = nowS();
        long count = load.call();
        double seconds = nowS() - beginS;
        mark("end", name, isOfDisk);
        System.out.printf(Locale.ROOT, "{\"result\":\"%s\",\"count\":%d,\"seconds\":%f,\"fetchedBytes\":%f,\"requests\":%f}%n",
                name, count, seconds, (group.incomingBytes() - bytesBefore) / Math.max(group.count - countBefore, 1),
                (requests() - requestsBefore) / count);
    }

    private double requests() {
        return metric(producer.metrics(), "producer-metrics", "request-total")
                + groups.stream().mapToDouble(each -> metric(each.consumer.metrics(), "consumer-metrics", "request-total")).sum();
    }

    private static double metric(Map<MetricName, ? extends Metric> metrics, String group, String name) {
        return metrics.entrySet().stream().filter(each -> each.getKey().group().equals(group) && each.getKey().name().equals(name))
                .mapToDouble(each -> (Double) each.getValue().metricValue()).findFirst().orElseThrow();
    }

    /** Returns when the bench has taken its readings. */
    private static void mark(String edge, String name, boolean isOfDisk) throws Exception {
        System.out.printf("{\"%s\":\"%s\",\"waits\":true,\"isOfDisk\":%b}%n", edge, name, isOfDisk);
        System.in.read();
    }

    private long follow(double seconds) throws Exception {
        var readings = inGroups(group -> group.read((long) (seconds * shape.livePerS)));
        long count = send(seconds, shape.livePerS);
        sum(readings);
        return count;
    }

    /**
     * @param perS 0 for as many as possible
     * @return the number of records, which are all confirmed
     */
    private long send(double seconds, int perS) {
        var failure = new AtomicReference<Exception>();
        long count = 0;
        for (double beginS = nowS(); perS > 0 ? count < (long) (seconds * perS) : nowS() - beginS < seconds; count++, sentCount++) {
            while (perS > 0 && count > (nowS() - beginS) * perS) LockSupport.parkNanos(500_000);
            byte[] key = shape.size > 0 ? null : ("order-" + (10_000_000 + sentCount)).getBytes(StandardCharsets.UTF_8);
            byte[] value = values[(int) (sentCount % values.length)];
            sentBytes += value.length;
            var record = new ProducerRecord<>(topics.get((int) (sentCount % topics.size())), key, value);
            producer.send(record, (metadata, error) -> failure.compareAndSet(null, error));
        }
        producer.flush();
        if (failure.get() != null) throw new IllegalStateException("a record was refused", failure.get());
        return count;
    }

    private List<Future<Long>> inGroups(ToLongFunction<Group> work) {
        return groups.stream().map(group -> THREADS.submit(() -> work.applyAsLong(group))).toList();
    }

    private static long sum(List<Future<Long>> counts) throws Exception {
        long sum = 0;
        for (var count : counts) sum += count.get();
        return sum;
    }

    private static Map<String, Object> with(Map<String, Object> config, Map<String, Object> more) {
        var all = new HashMap<>(config);
        all.putAll(more);
        return all;
    }

    private static double nowS() {
        return System.nanoTime() / 1e9;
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

    /** A consumer group of one member, with the client's defaults. */
    private final class Group {
        final KafkaConsumer<byte[], byte[]> consumer;
        long count;
        private long bytes;

        Group(String id) {
            consumer = new KafkaConsumer<>(with(client, Map.of("group.id", id)), new ByteArrayDeserializer(), new ByteArrayDeserializer());
            consumer.subscribe(topics);
            for (double endS = nowS() + STALL_S; consumer.assignment().size() < shape.topics * shape.partitions; ) {
                if (nowS() > endS) throw new IllegalStateException(id + " got no partitions");
                consumer.poll(Duration.ofMillis(50));
            }
            consumer.endOffsets(consumer.assignment()).forEach(consumer::seek);
        }

        /** Reads all records, again and again for at least this time. */
        long readBacklog(double seconds) {
            long first = count;
            for (double endS = nowS() + seconds; nowS() < endS; ) {
                for (var partition : consumer.assignment()) consumer.seek(partition, 0);
                bytes = 0;
                read(sentCount);
                if (bytes != sentBytes) throw new IllegalStateException("sent " + sentBytes + " bytes, but read " + bytes);
            }
            return count - first;
        }

        long read(long wanted) {
            long end = count + wanted;
            for (double endS = nowS() + STALL_S; count != end; ) {
                if (count > end || nowS() > endS) throw new IllegalStateException("read " + count + " records, expected " + end);
                var records = consumer.poll(Duration.ofMillis(200));
                for (var record : records) bytes += record.value().length;
                count += records.count();
            }
            return wanted;
        }

        double incomingBytes() {
            return metric(consumer.metrics(), "consumer-metrics", "incoming-byte-total");
        }
    }
}
