package interop;

import static interop.Admins.admin;
import static interop.Check.together;
import static interop.GroupChecks.sendToEach;
import static interop.Records.*;

import org.apache.kafka.clients.admin.ConsumerGroupDescription;
import org.apache.kafka.clients.admin.MemberToRemove;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.RemoveMembersFromConsumerGroupOptions;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.common.errors.UnreleasedInstanceIdException;
import org.apache.kafka.common.errors.UnsupportedAssignorException;
import org.apache.kafka.common.utils.AppInfoParser;

import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Groups whose partitions the broker assigns. */
final class ConsumerProtocolChecks {
    static final String PROTOCOL = "group.protocol=consumer";

    static List<Check> all() {
        return List.of(
                together("consumer-rebalance", context -> GroupChecks.rebalance(context, PROTOCOL, 2)),
                together("consumer-static", ConsumerProtocolChecks::staticMembers),
                together("consumer-topics", ConsumerProtocolChecks::topics),
                together("consumer-transaction", ConsumerProtocolChecks::transaction),
                together("consumer-from-eager", context -> migration(context, RangeAssignor.class)),
                together("consumer-from-cooperative", context -> migration(context, CooperativeStickyAssignor.class)));
    }

    private static void staticMembers(Context context) throws Exception {
        context.topic(4);
        String[] settings = {PROTOCOL, "group.remote.assignor=range", "group.instance.id=going"};
        var staying = new Member(context, PROTOCOL).having(4);
        var going = new Member(context, settings).having(2);
        awaitGroup(context, "Consumer Stable 2");
        Expect.equal("assignor", "range", described(context).partitionAssignor());
        going.close();
        var again = new Member(context, settings).having(2);
        Expect.equal("partitions after the restart", Set.of(0, 1), again.partitions);
        Expect.equal("revoked partitions", 2, staying.revoked.size());
        refused(UnreleasedInstanceIdException.class, () -> take(context.subscriber(settings), 1));
        refused(UnsupportedAssignorException.class, () -> take(context.subscriber(PROTOCOL, "group.remote.assignor=x"), 1));
        again.close();
        var removal = new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove("going")));
        admin().removeMembersFromConsumerGroup(context.name, removal).all().get();
        staying.having(4);
    }

    /** A pattern finds a new topic, and new partitions. */
    private static void topics(Context context) throws Exception {
        var producer = context.producer("metadata.max.age.ms=500");
        send(producer, context.topic(1), "first");
        var consumer = context.consumer(context.inGroup(PROTOCOL, "metadata.max.age.ms=500"));
        subscribe(consumer, context.name + "(\\.\\d+)?");
        expect(consumer, "first");
        Context.create(admin(), context.name + ".1x", 1);
        admin().createPartitions(Map.of(context.name, NewPartitions.increaseTo(3))).all().get();
        send(producer, Context.create(admin(), context.name + ".1", 1), "second");
        expect(consumer, "second");
        Expect.eventually("partitions", 4, () -> consumer.poll(POLL).count() + consumer.assignment().size());
    }

    /** Before version 4, the client matches the pattern itself. */
    private static void subscribe(KafkaConsumer<String, String> consumer, String pattern) throws Exception {
        if (AppInfoParser.getVersion().startsWith("3.")) {
            consumer.subscribe(Pattern.compile(pattern));
            return;
        }
        var type = Class.forName("org.apache.kafka.clients.consumer.SubscriptionPattern");
        KafkaConsumer.class.getMethod("subscribe", type).invoke(consumer, type.getConstructor(String.class).newInstance(pattern));
    }

    /** A new member raises the epoch. The older epoch stays valid for a partition that has not moved. */
    private static void transaction(Context context) throws Exception {
        var input = context.topic(1);
        send(context.producer(), input, "a");
        var consumer = context.subscriber(PROTOCOL);
        expect(consumer, "a");
        var membership = consumer.groupMetadata();
        new Member(context, PROTOCOL);
        awaitGroup(context, "Consumer Stable 2");
        var producer = context.transactional(context.name);
        var one = Map.of(input, new OffsetAndMetadata(1));
        producer.beginTransaction();
        producer.sendOffsetsToTransaction(one, membership);
        producer.commitTransaction();
        Expect.equal("offsets", one, consumer.committed(Set.of(input)));
    }

    /** A running group changes its protocol, and changes back. */
    private static void migration(Context context, Class<?> assignor) throws Exception {
        context.topic(4);
        var producer = context.producer();
        var first = new Member(context, GroupChecks.strategy(assignor)).having(4);
        sendToEach(context, producer, "a");
        Expect.eventually("records", 4, first.values::size);
        var second = new Member(context, PROTOCOL).having(2);
        awaitGroup(context, "Consumer Stable 2");
        first.close();
        sendToEach(context, producer, "b");
        Expect.eventually("records", 4, second.values::size);
        var third = new Member(context, GroupChecks.strategy(assignor)).having(2);
        second.close();
        awaitGroup(context, "Classic Stable 1");
        sendToEach(context, producer, "c");
        Expect.eventually(
                "each record once",
                Stream.of("a", "b", "c").flatMap(stem -> numbered(stem, 4).stream()).toList(),
                () -> Stream.of(first, second, third).flatMap(each -> each.values.stream()).sorted().toList());
    }

    @SuppressWarnings({"deprecation", "removal"})
    private static void awaitGroup(Context context, String summary) throws Exception {
        Expect.eventually("the group", summary, () -> {
            var group = described(context);
            return group.type() + " " + group.state() + " " + group.members().size();
        });
    }

    private static ConsumerGroupDescription described(Context context) throws Exception {
        return admin().describeConsumerGroups(List.of(context.name)).all().get().get(context.name);
    }

    private ConsumerProtocolChecks() {}
}
