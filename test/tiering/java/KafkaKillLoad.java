import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.ObjLongConsumer;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

final class KafkaKillLoad extends KillLoad {
    private final String servers;
    private final KafkaProducer<byte[], byte[]> producer;

    KafkaKillLoad(String servers) {
        super("kafka");
        this.servers = servers;
        Map<String, Object> config = Map.of(
                "bootstrap.servers", servers,
                "request.timeout.ms", 1000,
                "socket.connection.setup.timeout.ms", 1000,
                "reconnect.backoff.max.ms", 200,
                "retry.backoff.max.ms", 200);
        producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
    }

    /** The producer is idempotent, and repeats its batches across kills. */
    @Override
    void send(int queue, int first) throws Exception {
        var results = IntStream.range(first, first + BATCH)
                .mapToObj(number -> producer.send(new ProducerRecord<>(topic, queue, null, bodyOf(number)), (stored, error) -> {
                    if (error == null) acknowledged(number, queue, stored.offset());
                }))
                .toList();
        for (var result : results) result.get();
    }

    @Override
    void closeProducer() {
        producer.close();
    }

    @Override
    long read(int queue, ObjLongConsumer<byte[]> take) {
        var partition = new TopicPartition(topic, queue);
        Map<String, Object> config = Map.of("bootstrap.servers", servers, "auto.offset.reset", "none");
        try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(List.of(partition));
            consumer.seek(partition, 0);
            long end = consumer.endOffsets(List.of(partition)).get(partition);
            while (consumer.position(partition) < end) {
                var records = consumer.poll(Duration.ofMillis(LIMIT_MS));
                if (records.isEmpty()) break;
                for (var record : records) take.accept(record.value(), record.offset());
            }
            return end;
        }
    }
}
