package interop;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.LogTruncationException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs the steps of suites/failover.mjs: one for each line of the input. */
public final class Stepped {
    private static String bootstrap;
    private static KafkaProducer<String, String> transactional;

    public static void main(String[] args) {
        bootstrap = args[0];
        for (Scanner input = new Scanner(System.in); input.hasNextLine(); ) {
            String[] words = input.nextLine().split(" ");
            try {
                switch (words[0]) {
                    case "follow" -> follow(words[1], "latest", "got ");
                    case "strict" -> follow(words[1], "none", "strict ");
                    case "begin" -> begin(words[1]);
                    case "commit" -> transactional.commitTransaction();
                    case "send" -> send(words[1]);
                    default -> throw new IllegalArgumentException(words[0]);
                }
                System.out.println("done NONE");
            } catch (Exception error) {
                error.printStackTrace();
                System.out.println("done " + Errors.forException(error).name());
            }
        }
        System.exit(0);
    }

    private static void follow(String topic, String reset, String prefix) {
        var settings = with(Map.of("group.id", "java-" + reset, "auto.offset.reset", reset, "isolation.level", "read_committed"));
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        var partition = new TopicPartition(topic, 0);
        consumer.assign(List.of(partition));
        consumer.seek(partition, 0);
        new Thread(() -> {
            try {
                while (true) consumer.poll(Duration.ofSeconds(1)).forEach(record -> System.out.println(prefix + record.value()));
            } catch (LogTruncationException error) {
                System.out.println("truncated");
            }
        }).start();
    }

    private static void begin(String topic) {
        transactional = producer(Map.of("transactional.id", "java", "transaction.timeout.ms", "900000"));
        transactional.initTransactions();
        transactional.beginTransaction();
        for (int number = 0; number < 1000; number++) transactional.send(new ProducerRecord<>(topic, "java-" + number));
        transactional.flush();
    }

    private static void send(String topic) throws Exception {
        try (var producer = producer(Map.of("acks", "all", "retries", "0"))) {
            producer.send(new ProducerRecord<>(topic, "one")).get();
        }
    }

    private static KafkaProducer<String, String> producer(Map<String, String> own) {
        return new KafkaProducer<>(with(own), new StringSerializer(), new StringSerializer());
    }

    private static Map<String, Object> with(Map<String, String> own) {
        Map<String, Object> settings = new HashMap<>(own);
        settings.put("bootstrap.servers", bootstrap);
        return settings;
    }
}
