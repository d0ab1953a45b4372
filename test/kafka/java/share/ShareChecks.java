package interop;

import static interop.Check.acrossKill;
import static interop.Check.together;
import static interop.Records.POLL;
import static interop.Records.numbered;
import static interop.Records.refused;
import static interop.Records.send;

import static org.apache.kafka.clients.consumer.AcknowledgeType.ACCEPT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.REJECT;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RELEASE;
import static org.apache.kafka.clients.consumer.AcknowledgeType.RENEW;

import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.consumer.ShareConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.GroupAuthorizationException;
import org.apache.kafka.common.errors.GroupIdNotFoundException;
import org.apache.kafka.common.errors.GroupNotEmptyException;
import org.apache.kafka.common.errors.InvalidConfigurationException;
import org.apache.kafka.common.errors.InvalidRecordStateException;
import org.apache.kafka.common.errors.TopicAuthorizationException;
import org.apache.kafka.common.serialization.StringDeserializer;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Stream;

/** Share groups with Java's KafkaShareConsumer. A delivery is written as {@code value:count}. */
public final class ShareChecks {
    private static final String EXPLICIT = "share.acknowledgement.mode=explicit";

    public static void main(String[] names) throws Exception {
        var checks = new ArrayList<>(List.of(
                together("share-lock-timeout", ShareChecks::lockTimeout),
                together("share-work", ShareChecks::work),
                together("share-verdicts", ShareChecks::verdicts),
                together("share-record-limit", ShareChecks::recordLimit),
                together("share-no-bytes", ShareChecks::noBytes),
                together("share-renew", ShareChecks::renew),
                together("share-close", ShareChecks::close),
                together("share-gaps", ShareChecks::gaps),
                together("share-admin", ShareChecks::admin),
                together("share-permissions", ShareChecks::permissions)));
        if (isTernmq()) checks.add(acrossKill("share-kill", ShareChecks::kill));
        Main.run(checks, List.of(names));
    }

    /** Three members get each record of four partitions once, in all compressions. */
    private static void work(Context context) throws Exception {
        var first = start(context, 4);
        var codecs = List.of("none", "gzip", "lz4", "zstd");
        for (int at = 0; at < 4; at++) {
            var producer = context.producer("compression.type=" + codecs.get(at), "batch.size=2000");
            send(producer, new TopicPartition(context.name, at), numbered(at + "-", 3000));
        }
        var members = List.of(member(context), member(context), member(context));
        var seen = new HashSet<String>();
        Expect.eventually("records", 12_000, () -> {
            for (var member : members)
                for (var record : member.poll(POLL)) Expect.that(seen.add(record.value()), () -> "twice: " + record);
            return seen.size();
        });
        for (var member : members) commit(member);
        Expect.eventually("lag", Optional.of(0L), () -> lag(context, first));
    }

    private static void verdicts(Context context) throws Exception {
        var partition = start(context, 1, "share.delivery.count.limit=3");
        var producer = context.producer();
        send(producer, partition, "ACCEPT", "REJECT", "RELEASE");
        var member = member(context, EXPLICIT);
        expect(member, AcknowledgeType::valueOf, "ACCEPT:1", "REJECT:1", "RELEASE:1", "RELEASE:2", "RELEASE:3");
        send(producer, partition, "next");
        expect(member, value -> ACCEPT, "next:1");
    }

    private static void noBytes(Context context) throws Exception {
        send(context.producer(), start(context, 1), "v");
        var empty = member(context, "fetch.max.bytes=0", "fetch.min.bytes=0", "fetch.max.wait.ms=50");
        var received = new ArrayList<ConsumerRecord<String, String>>();
        Expect.eventually("several fetches", true, () -> {
            empty.poll(POLL).forEach(received::add);
            return empty.metrics().values().stream()
                    .anyMatch(each -> each.metricName().name().equals("fetch-total") && (double) each.metricValue() >= 10);
        });
        Expect.equal("records", List.of(), received);
        expect(member(context, EXPLICIT, "fetch.max.bytes=1"), value -> ACCEPT, "v:1");
    }

    private static void recordLimit(Context context) throws Exception {
        send(context.producer("linger.ms=1000"), start(context, 1), numbered("v", 10));
        var strict = member(context, EXPLICIT, "max.poll.records=3", "share.acquire.mode=record_limit");
        Expect.equal("first records", 3, pollOnce(strict).size());
        Expect.equal("rest of the batch", 7, poll(member(context, "max.poll.records=7")).size());
    }

    private static void lockTimeout(Context context) throws Exception {
        // Kafka allows no shorter lock
        var partition = start(context, 1, "share.record.lock.duration.ms=" + (isTernmq() ? 4000 : 15_000));
        send(context.producer(), partition, "v");
        var slow = member(context, EXPLICIT);
        var record = pollOnce(slow).get(0);
        Expect.equal("delivery", "v:2", textOf(poll(member(context, EXPLICIT)).get(0)));
        slow.acknowledge(record);
        refused(InvalidRecordStateException.class, () -> commit(slow));
    }

    private static void renew(Context context) throws Exception {
        var partition = start(context, 1);
        send(context.producer(), partition, "v");
        var member = member(context, EXPLICIT);
        expect(member, value -> RENEW, "v:1", "v:1");
        Expect.equal("lock", Optional.of(30_000), member.acquisitionLockTimeoutMs());
        // the next fetch carries this one
        member.acknowledge(poll(member).get(0), RENEW);
        expect(member, value -> ACCEPT, "v:1");
        Expect.eventually("lag", Optional.of(0L), () -> lag(context, partition));
    }

    private static void close(Context context) throws Exception {
        send(context.producer("linger.ms=1000"), start(context, 1), "a", "b");
        var leaving = member(context, EXPLICIT);
        leaving.acknowledge(poll(leaving).get(0));
        leaving.close();
        expect(member(context, EXPLICIT), value -> ACCEPT, "b:2");
    }

    private static void gaps(Context context) throws Exception {
        var partition = start(context, 1, "share.isolation.level=read_committed");
        var producer = context.transactional(context.name);
        for (var value : List.of("deleted", "aborted", "a", "aborted", "b")) {
            producer.beginTransaction();
            send(producer, partition, value);
            if (value.equals("aborted")) producer.abortTransaction();
            else producer.commitTransaction();
        }
        Admins.admin().deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(2))).all().get();
        expect(member(context, EXPLICIT), value -> ACCEPT, "a:1", "b:1");
    }

    private static void admin(Context context) throws Exception {
        var admin = Admins.admin();
        var name = context.name;
        var partition = start(context, 1);
        refused(InvalidConfigurationException.class, () -> configure(context, "share.delivery.count.limit=1"));
        send(context.producer(), partition, "a", "b");
        var member = member(context, EXPLICIT);
        expect(member, value -> ACCEPT, "a:1", "b:1");
        var described = admin.describeShareGroups(List.of(name)).all().get().get(name);
        Expect.equal("state", "Stable", described.groupState().toString());
        var assignment = described.members().iterator().next().assignment();
        Expect.equal("assignment", Set.of(partition), assignment.topicPartitions());
        var listed = admin.listGroups().all().get().stream().filter(each -> each.groupId().equals(name));
        Expect.equal("type", List.of("Share"), listed.map(each -> each.type().orElseThrow().toString()).toList());
        Expect.Action rewind = () -> admin.alterShareGroupOffsets(name, Map.of(partition, 1L)).all().get();
        refused(GroupNotEmptyException.class, rewind);
        refused(GroupNotEmptyException.class, () -> admin.deleteShareGroups(List.of(name)).all().get());
        member.close();
        rewind.run();
        Expect.eventually("lag", Optional.of(1L), () -> lag(context, partition));
        try (var next = member(context, EXPLICIT)) {
            expect(next, value -> ACCEPT, "b:1");
        }
        admin.deleteShareGroupOffsets(name, Set.of(name)).all().get();
        Expect.equal("lag", Optional.empty(), lag(context, partition));
        admin.deleteShareGroups(List.of(name)).all().get();
        refused(GroupIdNotFoundException.class, () -> admin.describeShareGroups(List.of(name)).all().get());
    }

    private static void permissions(Context context) throws Exception {
        Context.create(context.admin(SecurityChecks.as("operator", "PLAIN")), "readable", 1);
        var reader = SecurityChecks.as("reader", "PLAIN");
        refused(TopicAuthorizationException.class, () -> poll(member(context, Context.with(reader, "group.id=readable"))));
        var stranger = member(context, reader);
        stranger.subscribe(List.of("readable"));
        refused(GroupAuthorizationException.class, () -> poll(stranger));
    }

    /** The member stays, and gets only what it had not finished. */
    private static Check.Claim kill(Context context) throws Exception {
        send(context.producer("linger.ms=1000"), start(context, 1), "a", "b", "c", "d");
        var member = member(context, EXPLICIT);
        var records = pollOnce(member);
        var verdicts = List.of(ACCEPT, RELEASE, REJECT, RELEASE);
        for (int at = 0; at < 4; at++) member.acknowledge(records.get(at), verdicts.get(at));
        commit(member);
        return after -> expect(member, value -> ACCEPT, "b:2", "d:2");
    }

    /** Creates the topic, and lets the group begin at its start. */
    private static TopicPartition start(Context context, int partitions, String... settings) throws Exception {
        configure(context, Context.with(settings, "share.auto.offset.reset=earliest"));
        return context.topic(partitions);
    }

    private static void configure(Context context, String... settings) throws Exception {
        var changes = Stream.of(settings)
                .map(each -> each.split("="))
                .map(pair -> new AlterConfigOp(new ConfigEntry(pair[0], pair[1]), AlterConfigOp.OpType.SET));
        var group = new ConfigResource(ConfigResource.Type.GROUP, context.name);
        Admins.admin().incrementalAlterConfigs(Map.of(group, changes.toList())).all().get();
    }

    private static ShareConsumer<String, String> member(Context context, String... settings) {
        var config = Context.config(Context.with(settings, "group.id=" + context.name));
        var member = context.own(new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer()));
        member.subscribe(List.of(context.name));
        return member;
    }

    /** The first records that a member gets. */
    private static List<ConsumerRecord<String, String>> poll(ShareConsumer<String, String> member) {
        var records = new ArrayList<ConsumerRecord<String, String>>();
        for (int round = 0; records.isEmpty() && round < 10 * Expect.SECONDS_MAX; round++)
            member.poll(POLL).forEach(records::add);
        Expect.that(!records.isEmpty(), () -> "no record has arrived");
        return records;
    }

    /** For a member that must acquire nothing further. The client fetches again if a second call crosses the response. */
    private static List<ConsumerRecord<String, String>> pollOnce(ShareConsumer<String, String> member) {
        var records = new ArrayList<ConsumerRecord<String, String>>();
        member.poll(Duration.ofSeconds(Expect.SECONDS_MAX)).forEach(records::add);
        Expect.that(!records.isEmpty(), () -> "no record has arrived");
        return records;
    }

    private static void expect(
            ShareConsumer<String, String> member, Function<String, AcknowledgeType> verdictOf, String... expected) {
        var deliveries = new ArrayList<String>();
        while (deliveries.size() < expected.length) {
            for (var record : poll(member)) {
                deliveries.add(textOf(record));
                member.acknowledge(record, verdictOf.apply(record.value()));
            }
            commit(member);
        }
        Expect.equal("deliveries", List.of(expected), deliveries);
    }

    private static void commit(ShareConsumer<String, String> member) {
        for (var error : member.commitSync().values()) if (error.isPresent()) throw error.get();
    }

    private static Optional<Long> lag(Context context, TopicPartition partition) throws Exception {
        var listed = Admins.admin().listShareGroupOffsets(Map.of(context.name, new ListShareGroupOffsetsSpec()));
        return Optional.ofNullable(listed.all().get().get(context.name).get(partition)).flatMap(info -> info.lag());
    }

    private static String textOf(ConsumerRecord<String, String> record) {
        return record.value() + ":" + record.deliveryCount().orElseThrow();
    }

    private static boolean isTernmq() {
        return System.getenv("NAMESRV_ADDR") != null;
    }

    private ShareChecks() {}
}
