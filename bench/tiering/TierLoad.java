import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Kafka's Java client with its defaults, on one partition. Commands: "write COUNT" and "read FROM END".
 *
 * <p>Arguments: address, topic, bytes of a value, and the settings of the topic that are true.
 */
public final class TierLoad {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "auto.offset.reset", "none");
        var settings = new HashMap<String, String>();
        for (int at = 3; at < args.length; at++) settings.put(args[at], "true");
        try (var admin = Admin.create(config)) {
            admin.createTopics(List.of(new NewTopic(args[1], 1, (short) 1).configs(settings))).all().get();
        }
        var value = new byte[Integer.parseInt(args[2])];
        new Random(1).nextBytes(value);
        var record = new ProducerRecord<byte[], byte[]>(args[1], value);
        try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (var input = new Scanner(System.in); input.hasNext(); System.out.println("@")) {
                if (input.next().equals("write")) {
                    // a new partition can refuse the first batch, and accept the next one
                    producer.send(record).get();
                    for (int left = input.nextInt() - 1; left > 0; left--) producer.send(record, TierLoad::ended);
                    producer.flush();
                } else read(config, new TopicPartition(args[1], 0), input.nextLong(), input.nextLong());
            }
        }
    }

    private static void ended(RecordMetadata metadata, Exception error) {
        if (error == null) return;
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    private static void read(Map<String, Object> config, TopicPartition partition, long from, long end) {
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(List.of(partition));
            consumer.seek(partition, from);
            for (long next = from; next < end; ) {
                var records = consumer.poll(Duration.ofSeconds(60));
                if (records.isEmpty()) throw new IllegalStateException("no record at " + next);
                for (var record : records) {
                    if (record.offset() != next++) throw new IllegalStateException("a gap before " + record.offset());
                }
            }
        }
    }
}
