package interop;

import static interop.Admins.admin;
import static interop.Check.together;
import static interop.Records.*;

import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.TransactionState;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.ProducerFencedException;
import org.apache.kafka.common.errors.TimeoutException;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** Transactions. A marker takes one offset. */
final class TransactionChecks {
    private static final String COMMITTED = "isolation.level=read_committed";

    static List<Check> all() {
        return List.of(
                together("transaction-timeout", TransactionChecks::timeout),
                together("transaction-commit", TransactionChecks::commit),
                together("transaction-abort", TransactionChecks::abort),
                together("transaction-open", TransactionChecks::open),
                together("transaction-interleaved", TransactionChecks::interleaved),
                together("transaction-fencing", TransactionChecks::fencing),
                together("transaction-offsets", TransactionChecks::offsets),
                together("transaction-old-member", TransactionChecks::oldMember),
                together("transaction-admin", TransactionChecks::described));
    }

    private static void commit(Context context) throws Exception {
        var partitions = List.of(context.topic(2), new TopicPartition(context.name, 1), Context.create(admin(), "commit.too", 1));
        var producer = context.transactional(context.name);
        for (var stem : List.of("a", "b")) {
            producer.beginTransaction();
            for (var partition : partitions) send(producer, partition, numbered(stem, 2));
            producer.commitTransaction();
        }
        for (var partition : partitions) {
            var offsets = expect(context.reader(partition, COMMITTED), "a0", "a1", "b0", "b1");
            Expect.equal("offsets", List.of(0L, 1L, 3L, 4L), offsets);
            awaitEnd(partition, 6);
        }
    }

    private static void abort(Context context) throws Exception {
        var partition = context.topic(1);
        var producer = context.transactional(context.name);
        producer.beginTransaction();
        send(producer, partition, "no", "no");
        producer.abortTransaction();
        producer.beginTransaction();
        send(producer, partition, "yes");
        producer.commitTransaction();
        expect(context.reader(partition), "no", "no", "yes");
        var reader = context.reader(partition, COMMITTED);
        Expect.equal("offsets", List.of(3L), expect(reader, "yes"));
        // from the middle of the aborted transaction
        reader.seek(partition, 1);
        expect(reader, "yes");
    }

    /** An open transaction also holds back the plain records after it. */
    private static void open(Context context) throws Exception {
        var partition = context.topic(1);
        var plain = context.producer();
        var producer = context.transactional(context.name);
        send(plain, partition, "before");
        producer.beginTransaction();
        send(producer, partition, "inside");
        send(plain, partition, "after");
        expect(context.reader(partition), "before", "inside", "after");
        var reader = context.reader(partition, COMMITTED);
        expect(reader, "before");
        Expect.equal("last stable offset", Map.of(partition, 1L), reader.endOffsets(List.of(partition)));
        Expect.equal("records before the commit", 0, reader.poll(Duration.ofSeconds(1)).count());
        producer.commitTransaction();
        expect(reader, "inside", "after");
    }

    private static void interleaved(Context context) throws Exception {
        var partition = context.topic(1);
        var producers = List.of(context.transactional("interleaved-0"), context.transactional("interleaved-1"));
        var committed = new ArrayList<String>();
        // in each round, bit n says whether producer n commits
        for (int round = 0; round < 12; round++) {
            for (var producer : producers) producer.beginTransaction();
            for (int at = 0; at < 4; at++) {
                var value = round + "-" + at + "x".repeat(300);
                send(producers.get(at % 2), partition, value);
                if ((round >> at % 2 & 1) == 1) committed.add(value);
            }
            for (int at = 0; at < 2; at++) {
                if ((round >> at & 1) == 1) producers.get(at).commitTransaction();
                else producers.get(at).abortTransaction();
            }
        }
        expect(context.reader(partition, COMMITTED), committed);
        expect(context.reader(partition, COMMITTED, "max.partition.fetch.bytes=500"), committed);
    }

    private static void fencing(Context context) throws Exception {
        var partition = context.topic(1);
        var old = context.transactional(context.name);
        old.beginTransaction();
        send(old, partition, "old");
        var next = context.transactional(context.name);
        refused(ProducerFencedException.class, old::commitTransaction);
        next.beginTransaction();
        send(next, partition, "next");

        var last = context.transactional(context.name);
        refused(KafkaException.class, () -> send(next, partition, "fenced"));
        last.beginTransaction();
        send(last, partition, "last");
        last.commitTransaction();
        expect(context.reader(partition, COMMITTED), "last");
        expect(context.reader(partition), "old", "next", "last");
    }

    private static void offsets(Context context) throws Exception {
        var input = context.topic(1);
        var output = Context.create(admin(), "offsets.output", 1);
        send(context.producer(), input, "a", "b");
        var consumer = context.subscriber(COMMITTED);
        expect(consumer, "a", "b");
        var producer = context.transactional(context.name);

        producer.beginTransaction();
        send(producer, output, "A");
        producer.sendOffsetsToTransaction(Map.of(input, new OffsetAndMetadata(1, "one")), consumer.groupMetadata());
        Expect.equal("offsets before the commit", Map.of(), AdminChecks.committed(context.name));
        // a consumer waits for offsets that are about to change
        var waiting = context.consumer(context.inGroup());
        refused(TimeoutException.class, () -> waiting.committed(Set.of(input), Duration.ofSeconds(1)));
        producer.commitTransaction();
        var one = Map.of(input, new OffsetAndMetadata(1, "one"));
        Expect.equal("offsets after the commit", one, consumer.committed(Set.of(input)));

        producer.beginTransaction();
        producer.sendOffsetsToTransaction(Map.of(input, new OffsetAndMetadata(2)), consumer.groupMetadata());
        producer.abortTransaction();
        Expect.equal("offsets after the abort", one, consumer.committed(Set.of(input)));
        expect(context.reader(output, COMMITTED), "A");
    }

    /** A member that has lost its partitions cannot commit offsets through a transaction. */
    private static void oldMember(Context context) throws Exception {
        var input = context.topic(1);
        send(context.producer(), input, "a");
        var old = context.subscriber();
        expect(old, "a");
        var membership = old.groupMetadata();
        old.close();
        expect(context.subscriber(), "a");
        var producer = context.transactional(context.name);
        producer.beginTransaction();
        var one = Map.of(input, new OffsetAndMetadata(1));
        refused(CommitFailedException.class, () -> producer.sendOffsetsToTransaction(one, membership));
        producer.abortTransaction();
        Expect.equal("offsets", Map.of(), AdminChecks.committed(context.name));
    }

    private static void timeout(Context context) throws Exception {
        var partition = context.topic(1);
        var producer = context.transactional(context.name, "transaction.timeout.ms=8000");
        // the time starts with the send, which must then need no metadata
        producer.partitionsFor(context.name);
        producer.beginTransaction();
        send(producer, partition, "forgotten");
        send(context.producer(), partition, "after");
        expect(context.reader(partition, COMMITTED), "after");
        refused(KafkaException.class, producer::commitTransaction);
        refused(KafkaException.class, () -> context.transactional("too-long", "transaction.timeout.ms=2000000000"));
    }

    private static void described(Context context) throws Exception {
        var partition = context.topic(1);
        var id = context.name;
        var producer = context.transactional(id);
        producer.beginTransaction();
        send(producer, partition, "a", "b");
        var open = admin().describeTransactions(List.of(id)).description(id).get();
        Expect.equal("state", TransactionState.ONGOING, open.state());
        Expect.equal("partitions", Set.of(partition), open.topicPartitions());
        var listed = admin().listTransactions().all().get().stream().filter(each -> each.transactionalId().equals(id));
        Expect.equal("listed", List.of(open.producerId()), listed.map(each -> each.producerId()).toList());
        var active = admin().describeProducers(List.of(partition)).partitionResult(partition).get().activeProducers().get(0);
        Expect.equal("producer", open.producerId(), active.producerId());
        Expect.equal("last sequence", 1, active.lastSequence());
        Expect.equal("start of the transaction", 0L, active.currentTransactionStartOffset().orElse(-1));
        producer.commitTransaction();
        Expect.eventually(
                "state",
                TransactionState.COMPLETE_COMMIT,
                () -> admin().describeTransactions(List.of(id)).description(id).get().state());
    }

    private static void awaitEnd(TopicPartition partition, long end) throws Exception {
        Expect.eventually("end of " + partition, end, () -> Context.offset(admin(), partition, OffsetSpec.latest()));
    }

    private TransactionChecks() {}
}
