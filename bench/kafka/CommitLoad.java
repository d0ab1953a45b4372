import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Commits transactions of two records, one after the other. Either the coordinator leads both partitions, or only one.
 *
 * <p>Arguments: address, the number of runs, and the seconds of a warm-up and of a window.
 */
public final class CommitLoad {
    private static final String NAME = "commits";
    private static final byte[] VALUE = new byte[1024];

    public static void main(String[] args) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "transactional.id", NAME);
        try (var admin = Admin.create(settings);
                var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            admin.createTopics(List.of(new NewTopic(NAME, Optional.of(4), Optional.empty()))).all().get();
            producer.initTransactions();
            int coordinator = admin.describeTransactions(List.of(NAME)).description(NAME).get().coordinatorId();
            var byIsLocal = producer.partitionsFor(NAME).stream().collect(Collectors.partitioningBy(each -> each.leader().id() == coordinator));
            var local = byIsLocal.get(true).subList(0, 2);
            var across = List.of(local.get(0), byIsLocal.get(false).get(0));
            for (int run = -1; run < Integer.parseInt(args[1]); run++) {
                double seconds = Double.parseDouble(args[run < 0 ? 2 : 3]);
                measure(producer, "local " + run, local, seconds);
                measure(producer, "across " + run, across, seconds);
            }
        }
    }

    private static void measure(KafkaProducer<byte[], byte[]> producer, String name, List<PartitionInfo> partitions, double seconds) {
        List<Long> commits = new ArrayList<>(), wholes = new ArrayList<>();
        System.out.printf("{\"begin\":\"%s\"}%n", name);
        for (long end = System.nanoTime() + (long) (seconds * 1e9); System.nanoTime() < end; ) {
            long began = System.nanoTime();
            producer.beginTransaction();
            for (var each : partitions) producer.send(new ProducerRecord<>(NAME, each.partition(), null, VALUE));
            producer.flush();
            long flushed = System.nanoTime();
            producer.commitTransaction();
            commits.add(System.nanoTime() - flushed);
            wholes.add(System.nanoTime() - began);
        }
        System.out.printf(Locale.ROOT, "{\"end\":\"%s\"}%n{\"result\":\"%<s\",\"count\":%d,\"seconds\":%f,\"commitMs\":%f,\"wholeMs\":%f}%n", name,
                commits.size(), seconds, medianMs(commits), medianMs(wholes));
    }

    private static double medianMs(List<Long> nanos) {
        nanos.sort(null);
        return nanos.get(nanos.size() / 2) / 1e6;
    }
}
