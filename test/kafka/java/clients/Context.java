package interop;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentLinkedDeque;

/**
 * The names and clients of one check. Clients have Kafka's defaults, except for the settings that
 * the check passes as {@code name=value}, and are closed at its end.
 */
final class Context implements AutoCloseable {
    static final String BOOTSTRAP = System.getenv("KAFKA_PLAIN");
    static final short REPLICAS = Short.parseShort(System.getenv().getOrDefault("KAFKA_REPLICAS", "1"));
    static final int NODES = REPLICAS * Integer.parseInt(System.getenv().getOrDefault("KAFKA_GROUPS", "1"));

    /** Name of the check, and of its topic, group and transactional id. */
    final String name;

    private final Deque<AutoCloseable> owned = new ConcurrentLinkedDeque<>();

    Context(String name) {
        this.name = name;
    }

    /** Creates the topic of the check. @return its first partition */
    TopicPartition topic(int partitions, String... configs) throws Exception {
        return create(Admins.admin(), name, partitions, configs);
    }

    static TopicPartition create(Admin admin, String topic, int partitions, String... configs)
            throws Exception {
        var wanted = new NewTopic(topic, partitions, REPLICAS).configs(pairs(configs));
        admin.createTopics(List.of(wanted)).all().get();
        // Kafka responds before its broker leads the partitions
        for (int at = 0; at < partitions; at++) {
            var partition = new TopicPartition(topic, at);
            Expect.eventually("end of " + partition, 0L, () -> offset(admin, partition, OffsetSpec.latest()));
        }
        return new TopicPartition(topic, 0);
    }

    static long offset(Admin admin, TopicPartition partition, OffsetSpec spec) throws Exception {
        return admin.listOffsets(Map.of(partition, spec)).partitionResult(partition).get().offset();
    }

    Admin admin(String... settings) {
        return own(Admin.create(config(settings)));
    }

    KafkaProducer<String, String> producer(String... settings) {
        return own(new KafkaProducer<>(config(settings), new StringSerializer(), new StringSerializer()));
    }

    KafkaProducer<byte[], byte[]> byteProducer(String... settings) {
        return own(new KafkaProducer<>(config(settings), new ByteArraySerializer(), new ByteArraySerializer()));
    }

    /** A producer with this transactional id that is ready for its first transaction. */
    KafkaProducer<String, String> transactional(String id, String... settings) {
        var producer = producer(with(settings, "transactional.id=" + id));
        producer.initTransactions();
        return producer;
    }

    KafkaConsumer<String, String> consumer(String... settings) {
        return own(new KafkaConsumer<>(config(settings), new StringDeserializer(), new StringDeserializer()));
    }

    /** A consumer without a group, at the start of a partition. */
    KafkaConsumer<String, String> reader(TopicPartition partition, String... settings) {
        var consumer = consumer(with(settings, "auto.offset.reset=earliest"));
        consumer.assign(List.of(partition));
        return consumer;
    }

    KafkaConsumer<byte[], byte[]> byteReader(TopicPartition partition) {
        var config = config("auto.offset.reset=earliest");
        var consumer = own(new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer()));
        consumer.assign(List.of(partition));
        return consumer;
    }

    /** A consumer of the group and topic of the check, which commits only when told to. */
    KafkaConsumer<String, String> subscriber(String... settings) {
        var consumer = consumer(inGroup(settings));
        consumer.subscribe(List.of(name));
        return consumer;
    }

    String[] inGroup(String... settings) {
        return with(settings, "group.id=" + name, "auto.offset.reset=earliest", "enable.auto.commit=false");
    }

    <T extends AutoCloseable> T own(T client) {
        owned.push(client);
        return client;
    }

    @Override
    public void close() {
        for (var client : owned) {
            try {
                client.close();
            } catch (Exception failure) {
                failure.printStackTrace();
            }
        }
    }

    /** The defaults, and after them the settings, which override them. */
    static String[] with(String[] settings, String... defaults) {
        var all = java.util.Arrays.copyOf(defaults, defaults.length + settings.length);
        System.arraycopy(settings, 0, all, defaults.length, settings.length);
        return all;
    }

    static Map<String, Object> config(String... settings) {
        return new HashMap<>(pairs(with(settings, "bootstrap.servers=" + BOOTSTRAP)));
    }

    private static Map<String, String> pairs(String... settings) {
        var pairs = new HashMap<String, String>();
        for (var setting : settings) {
            var parts = setting.split("=", 2);
            pairs.put(parts[0], parts[1]);
        }
        return pairs;
    }
}
