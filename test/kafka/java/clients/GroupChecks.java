package interop;

import static interop.Check.together;
import static interop.Records.*;

import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.clients.consumer.RoundRobinAssignor;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.FencedInstanceIdException;
import org.apache.kafka.common.errors.InconsistentGroupProtocolException;
import org.apache.kafka.common.errors.InvalidSessionTimeoutException;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/** Members of groups, and their offsets. */
final class GroupChecks {
    static List<Check> all() {
        return List.of(
                together("session-timeout", GroupChecks::sessionTimeout),
                together("group-eager", context -> rebalance(context, strategy(RangeAssignor.class), 4)),
                together("group-cooperative", context -> rebalance(context, strategy(CooperativeStickyAssignor.class), 2)),
                together("group-static", GroupChecks::staticMembers),
                together("group-static-fenced", GroupChecks::fenced),
                together("group-commit", GroupChecks::commit),
                together("group-new-partitions", GroupChecks::newPartitions),
                together("group-refusals", GroupChecks::refusals));
    }

    /** A second member comes and goes. @param revokedCount what the first one gives up for it */
    static void rebalance(Context context, String setting, int revokedCount) throws Exception {
        context.topic(4);
        var producer = context.producer();
        var first = new Member(context, setting).having(4);
        sendToEach(context, producer, "a");
        Expect.eventually("records", 4, first.values::size);

        var second = new Member(context, setting).having(2);
        first.having(2);
        Expect.equal("revoked partitions", revokedCount, first.revoked.size());
        sendToEach(context, producer, "b");
        Expect.eventually("records of the first", 6, first.values::size);
        Expect.eventually("records of the second", 2, second.values::size);

        second.close();
        first.having(4);
        sendToEach(context, producer, "c");
        Expect.eventually(
                "each record once",
                Stream.of("a", "b", "c").flatMap(stem -> numbered(stem, 4).stream()).toList(),
                () -> Stream.concat(first.values.stream(), second.values.stream()).sorted().toList());
    }

    /** The leader of the group restarts, and then the other member. Neither causes a rebalance. */
    private static void staticMembers(Context context) throws Exception {
        context.topic(4);
        var members = new Member[2];
        members[0] = new Member(context, "group.instance.id=0").having(4);
        members[1] = new Member(context, "group.instance.id=1").having(2);
        members[0].having(2);
        Expect.eventually("one generation", true, () -> members[0].generation == members[1].generation);
        int generation = members[0].generation;
        for (int at = 0; at < 2; at++) {
            var partitions = Set.copyOf(members[at].partitions);
            members[at].close();
            var again = members[at] = new Member(context, "group.instance.id=" + at).having(2);
            Expect.equal("partitions after the restart", partitions, again.partitions);
            Expect.eventually("generation after the restart", generation, () -> again.generation);
        }
        sendToEach(context, context.producer(), "a");
        for (var member : members) Expect.eventually("records", 2, member.values::size);
    }

    private static void fenced(Context context) throws Exception {
        context.topic(1);
        var old = new Member(context, "group.instance.id=same").having(1);
        new Member(context, "group.instance.id=same").having(1);
        Expect.eventually("failure of the old member", FencedInstanceIdException.class, () -> old.failure.getClass());
    }

    /** A static member does not leave when it is closed, so the broker sees what a crash looks like. */
    private static void sessionTimeout(Context context) throws Exception {
        context.topic(2);
        var staying = new Member(context).having(2);
        var going = new Member(context, "group.instance.id=going", "session.timeout.ms=6000").having(1);
        staying.having(1);
        going.close();
        staying.having(2);
    }

    private static void commit(Context context) throws Exception {
        var partition = context.topic(1);
        var values = numbered("v", 10);
        send(context.producer(), partition, values);
        var first = context.subscriber();
        expect(first, values);
        Expect.equal("offset before a commit", null, first.committed(Set.of(partition)).get(partition));
        first.commitSync(Map.of(partition, new OffsetAndMetadata(4, "note ü")));
        first.close();
        var second = context.subscriber();
        expect(second, values.subList(4, 10));
        Expect.equal("metadata", "note ü", second.committed(Set.of(partition)).get(partition).metadata());
        second.close();

        // without a membership, and backwards
        var alone = context.reader(partition, context.inGroup());
        alone.commitSync(Map.of(partition, new OffsetAndMetadata(2)));
        expect(context.subscriber(), values.subList(2, 10));
    }

    private static void newPartitions(Context context) throws Exception {
        context.topic(1);
        var member = new Member(context, "metadata.max.age.ms=500").having(1);
        Admins.admin().createPartitions(Map.of(context.name, NewPartitions.increaseTo(4))).all().get();
        member.having(4);
        sendToEach(context, context.producer(), "a");
        Expect.eventually("records", 4, member.values::size);
    }

    private static void refusals(Context context) throws Exception {
        context.topic(1);
        var member = new Member(context, strategy(RangeAssignor.class)).having(1);
        var other = context.subscriber(strategy(RoundRobinAssignor.class));
        refused(InconsistentGroupProtocolException.class, () -> take(other, 1));
        var hasty = context.subscriber("session.timeout.ms=20", "heartbeat.interval.ms=10");
        refused(InvalidSessionTimeoutException.class, () -> take(hasty, 1));
        Expect.equal("revoked partitions", List.of(), member.revoked);
    }

    static String strategy(Class<?> assignor) {
        return "partition.assignment.strategy=" + assignor.getName();
    }

    static void sendToEach(Context context, Producer<String, String> producer, String stem) throws Exception {
        for (int at = 0; at < 4; at++) send(producer, new TopicPartition(context.name, at), stem + at);
    }

    private GroupChecks() {}
}
