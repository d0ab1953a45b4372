import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Sends numbers until its first line of input, and prints the committed results. After the second line, it prints
 * `settled` when no transaction is open and all results are read. Argument: BOOTSTRAP
 */
public final class TallyAudit {
    private static final int PARTITIONS = 3;
    private static final List<String> OUTPUTS = List.of("streams", "flink");

    public static void main(String[] args) throws Exception {
        var settings = Tally.settings(args[0], "isolation.level", "read_committed", "auto.offset.reset", "none");
        var admin = Admin.create(settings);
        admin.createTopics(Stream.concat(Stream.of(Tally.INPUT), OUTPUTS.stream())
                .map(name -> new NewTopic(name, Optional.of(PARTITIONS), Optional.empty())).toList()).all().get();
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        System.out.println("leaders " + producer.partitionsFor(Tally.INPUT).stream().map(each -> each.leader()).distinct().count());
        consumer.assign(partitionsOf(admin).stream().filter(each -> OUTPUTS.contains(each.topic())).toList());
        for (var each : consumer.assignment()) consumer.seek(each, 0);

        var input = new Scanner(System.in);
        var stop = CompletableFuture.runAsync(input::nextLine);
        int count = 0;
        for (; !stop.isDone(); print(consumer)) {
            for (int partition = 0; partition < PARTITIONS; partition++)
                producer.send(new ProducerRecord<>(Tally.INPUT, partition, null, Integer.toString(count++)), (stored, error) -> {
                    if (error == null) return;
                    error.printStackTrace();
                    Runtime.getRuntime().halt(1);
                });
            System.out.println("sent " + count);
            Thread.sleep(100);
        }
        producer.flush();
        System.out.println("total " + count);
        for (var settle = CompletableFuture.runAsync(input::nextLine); !settle.isDone() || !isSettled(admin, consumer); ) print(consumer);
        System.out.println("settled");
        while (true) print(consumer);
    }

    private static void print(KafkaConsumer<String, String> consumer) {
        for (var record : consumer.poll(Duration.ofMillis(30))) System.out.println(record.topic() + " " + record.value());
    }

    private static boolean isSettled(Admin admin, KafkaConsumer<String, String> consumer) throws Exception {
        var ends = endsOf(admin, IsolationLevel.READ_UNCOMMITTED);
        return ends.equals(endsOf(admin, IsolationLevel.READ_COMMITTED))
                && isNoneOpen(admin)
                && consumer.assignment().stream().allMatch(each -> consumer.position(each) == ends.get(each));
    }

    private static boolean isNoneOpen(Admin admin) throws Exception {
        var open = List.of(TransactionState.ONGOING, TransactionState.PREPARE_COMMIT, TransactionState.PREPARE_ABORT);
        try {
            return admin.listTransactions(new ListTransactionsOptions().filterStates(open)).all().get().isEmpty();
        } catch (ExecutionException error) {
            // Kafka's client cannot repeat this call after it has lost a connection
            if (String.valueOf(error.getCause().getMessage()).startsWith("Unexpected key set")) return false;
            throw error;
        }
    }

    private static Map<TopicPartition, Long> endsOf(Admin admin, IsolationLevel level) throws Exception {
        var wanted = partitionsOf(admin).stream().collect(Collectors.toMap(each -> each, each -> OffsetSpec.latest()));
        return admin.listOffsets(wanted, new ListOffsetsOptions(level)).all().get().entrySet().stream()
                .collect(Collectors.toMap(Map.Entry::getKey, each -> each.getValue().offset()));
    }

    private static List<TopicPartition> partitionsOf(Admin admin) throws Exception {
        return admin.describeTopics(admin.listTopics().names().get()).allTopicNames().get().values().stream()
                .flatMap(topic -> topic.partitions().stream().map(each -> new TopicPartition(topic.name(), each.partition()))).toList();
    }
}
