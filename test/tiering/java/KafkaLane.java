import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

final class KafkaLane extends Lane {
    private final Map<String, Object> config;
    private final KafkaProducer<byte[], byte[]> producer;

    KafkaLane(String address) {
        super("kafka");
        config = Map.of("bootstrap.servers", address, "linger.ms", 0, "group.id", name, "auto.offset.reset", "earliest");
        producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
    }

    @Override
    boolean send(int number, byte[] body) throws Exception {
        producer.send(new ProducerRecord<>(name, body)).get();
        return true;
    }

    @Override
    void consume() {
        var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(name));
        while (true) for (var record : consumer.poll(Duration.ofSeconds(1))) take(record.value());
    }
}
