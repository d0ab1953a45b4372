import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Scanner;
import java.util.concurrent.Semaphore;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** The load of the suite `faults`, with Java's client. suites/fault-ledger.mjs describes its lines. Argument: BOOTSTRAP */
public final class FaultLoad {
    private static final int PARTITIONS = 3;
    private static final int UNCONFIRMED_MAX = 600;
    private static final Duration POLL = Duration.ofMillis(100);

    private static String bootstrap;
    private static volatile boolean isStopped;

    public static void main(String[] args) throws Exception {
        bootstrap = args[0];
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        try (var admin = Admin.create(with(Map.of()))) {
            var topics = Stream.of("numbers", "copies")
                    .map(name -> new NewTopic(name, Optional.of(PARTITIONS), Optional.empty()));
            admin.createTopics(topics.toList()).all().get();
        }
        for (var work : List.<Runnable>of(FaultLoad::send, FaultLoad::copy, FaultLoad::read, FaultLoad::read))
            new Thread(work).start();
        var input = new Scanner(System.in);
        input.nextLine();
        isStopped = true;
        input.nextLine();
        dump("numbers");
        dump("copies");
        Runtime.getRuntime().halt(0);
    }

    private static void send() {
        var room = new Semaphore(UNCONFIRMED_MAX);
        var count = 0;
        try (var producer = producer(Map.of())) {
            for (; !isStopped; count++) {
                room.acquireUninterruptibly(PARTITIONS);
                var value = String.valueOf(count);
                for (var partition = 0; partition < PARTITIONS; partition++)
                    producer.send(new ProducerRecord<>("numbers", partition, null, value), (result, error) -> {
                        if (error == null) say("acked", result.partition(), result.offset(), value);
                        else say("failed", "send:", error);
                        room.release();
                    });
                LockSupport.parkNanos(3_000_000);
            }
        }
        say("sent", count);
    }

    private static void copy() {
        var consumer = consumer("copier");
        consumer.subscribe(List.of("numbers"));
        var producer = transactional();
        for (var count = 0; ; ) {
            var records = consumer.poll(POLL);
            if (records.isEmpty()) continue;
            try {
                if (++count % 5 == 0) transact(producer, consumer, records, true);
                transact(producer, consumer, records, false);
                say("copied");
            } catch (KafkaException error) {
                producer = recovered(producer, error);
                consumer.seekToBeginning(consumer.assignment());
                consumer.committed(consumer.assignment()).forEach((partition, offset) -> {
                    if (offset != null) consumer.seek(partition, offset);
                });
            }
        }
    }

    private static void transact(KafkaProducer<String, String> producer, KafkaConsumer<String, String> consumer,
            ConsumerRecords<String, String> records, boolean isAborted) {
        producer.beginTransaction();
        for (var record : records)
            producer.send(new ProducerRecord<>("copies", record.partition(), null, isAborted ? "aborted" : record.value()));
        producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
        producer.flush();
        if (isAborted) producer.abortTransaction();
        else producer.commitTransaction();
    }

    /** Returns a new producer if the old one cannot even abort. */
    private static KafkaProducer<String, String> recovered(KafkaProducer<String, String> producer, KafkaException error) {
        try {
            producer.abortTransaction();
            say("aborted", error);
            return producer;
        } catch (KafkaException | IllegalStateException fatal) {
            say("fenced", error, fatal);
            producer.close(Duration.ZERO);
            return transactional();
        }
    }

    private static void read() {
        var consumer = consumer("readers");
        consumer.subscribe(List.of("copies"));
        while (true) {
            var records = consumer.poll(POLL);
            if (records.isEmpty()) continue;
            for (var record : records) say("seen", record.partition(), record.offset(), record.value());
            try {
                consumer.commitSync(records.nextOffsets());
                records.nextOffsets().forEach((each, offset) -> say("committed", each.partition(), offset.offset()));
            } catch (KafkaException error) {
                System.err.println("commit: " + error);
            }
        }
    }

    private static void dump(String topic) {
        var consumer = consumer("dump");
        var partitions = IntStream.range(0, PARTITIONS).mapToObj(each -> new TopicPartition(topic, each)).toList();
        consumer.assign(partitions);
        var ends = consumer.endOffsets(partitions);
        while (partitions.stream().anyMatch(each -> consumer.position(each) < ends.get(each)))
            for (var record : consumer.poll(POLL)) say(topic, record.partition(), record.offset(), record.value());
    }

    private static KafkaProducer<String, String> transactional() {
        var producer = producer(Map.of("transactional.id", "copier"));
        producer.initTransactions();
        return producer;
    }

    private static KafkaProducer<String, String> producer(Map<String, Object> settings) {
        return new KafkaProducer<>(with(settings), new StringSerializer(), new StringSerializer());
    }

    private static KafkaConsumer<String, String> consumer(String group) {
        var settings = with(Map.of("group.id", group, "enable.auto.commit", false, "auto.offset.reset", "earliest",
                "isolation.level", "read_committed"));
        return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    private static Map<String, Object> with(Map<String, Object> settings) {
        var all = new HashMap<>(settings);
        all.put("bootstrap.servers", bootstrap);
        return all;
    }

    private static void say(Object... words) {
        System.out.println(Stream.of(words).map(String::valueOf).collect(Collectors.joining(" ")));
    }
}
