package interop;

import static interop.Admins.admin;
import static interop.Check.together;
import static interop.Records.*;

import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;

/** Calls of the admin client. Kafka shows some changes only after a moment, so the checks wait for them. */
final class AdminChecks {
    static List<Check> all() {
        return List.of(
                together("admin-cluster", AdminChecks::cluster),
                together("admin-topics", AdminChecks::topics),
                together("admin-refusals", AdminChecks::refusals),
                together("admin-configs", AdminChecks::configs),
                together("admin-delete-records", AdminChecks::deleteRecords),
                together("admin-groups", AdminChecks::groups),
                together("admin-offsets", AdminChecks::offsets),
                together("admin-wide-offsets", AdminChecks::wideOffsets),
                together("admin-remove-member", AdminChecks::removeMember));
    }

    private static void cluster(Context context) throws Exception {
        var cluster = admin().describeCluster();
        var nodes = List.copyOf(cluster.nodes().get());
        var addresses = nodes.stream().map(node -> node.host() + ":" + node.port()).sorted().toList();
        var first = Context.BOOTSTRAP.split(":");
        var expected = IntStream.range(0, Context.NODES).mapToObj(at -> first[0] + ":" + (Integer.parseInt(first[1]) + at));
        Expect.equal("addresses", expected.sorted().toList(), addresses);
        Expect.equal("the controller is a node", true, nodes.contains(cluster.controller().get()));
        var asking = new DescribeClusterOptions().includeAuthorizedOperations(true);
        var operations = admin().describeCluster(asking).authorizedOperations().get().stream().map(Enum::name);
        Expect.equal(
                "operations",
                List.of("ALTER", "ALTER_CONFIGS", "CLUSTER_ACTION", "CREATE", "DESCRIBE", "DESCRIBE_CONFIGS", "IDEMPOTENT_WRITE"),
                operations.sorted().toList());
        Expect.equal("the id is empty", false, cluster.clusterId().get().isEmpty());
        for (var node : nodes) {
            var broker = new ConfigResource(ConfigResource.Type.BROKER, node.idString());
            Expect.equal("auto.create.topics.enable", "true", config(broker, "auto.create.topics.enable"));
        }
    }

    private static void topics(Context context) throws Exception {
        var name = "admin.topics";
        var partition = Context.create(admin(), name, 3);
        Expect.equal("listed", true, admin().listTopics().names().get().contains(name));
        for (var each : describe(name).partitions()) {
            Expect.equal("replicas", (int) Context.REPLICAS, each.replicas().size());
            Expect.equal("first replica", each.leader(), each.replicas().get(0));
            Expect.equal("replicas in sync", each.replicas(), each.isr());
        }
        admin().createPartitions(Map.of(name, NewPartitions.increaseTo(5))).all().get();
        Expect.eventually("partitions", 5, () -> describe(name).partitions().size());
        send(context.producer(), partition, "old", "old");

        admin().deleteTopics(List.of(name)).all().get();
        Expect.eventually("listed", false, () -> admin().listTopics().names().get().contains(name));
        Context.create(admin(), name, 1);
        Expect.equal("offsets in the new topic", List.of(0L), send(context.producer(), partition, "new"));
        expect(context.reader(partition), "new");
    }

    private static void refusals(Context context) throws Exception {
        context.topic(2);
        refused(TopicExistsException.class, () -> context.topic(2));
        refused(InvalidTopicException.class, () -> Context.create(admin(), "a/b", 1));
        refused(InvalidPartitionsException.class, () -> Context.create(admin(), "refused", 0));
        refused(InvalidConfigurationException.class, () -> Context.create(admin(), "refused", 1, "no.such=1"));
        refused(InvalidConfigurationException.class, () -> Context.create(admin(), "refused", 1, "retention.ms=x"));
        var fewer = Map.of(context.name, NewPartitions.increaseTo(1));
        refused(InvalidPartitionsException.class, () -> admin().createPartitions(fewer).all().get());
        var trial = new CreateTopicsOptions().validateOnly(true);
        admin().createTopics(List.of(new NewTopic("refused", 1, (short) 1)), trial).all().get();
        refused(UnknownTopicOrPartitionException.class, () -> describe("refused"));
        refused(UnknownTopicOrPartitionException.class, () -> admin().deleteTopics(List.of("refused")).all().get());
    }

    private static void configs(Context context) throws Exception {
        context.topic(1, "cleanup.policy=compact", "retention.ms=31536000000");
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, context.name);
        Expect.eventually("cleanup.policy", "compact", () -> config(topic, "cleanup.policy"));
        Expect.equal("retention.ms", "31536000000", config(topic, "retention.ms"));
        var changes =
                List.of(
                        new AlterConfigOp(new ConfigEntry("retention.ms", "3600000"), AlterConfigOp.OpType.SET),
                        new AlterConfigOp(new ConfigEntry("cleanup.policy", null), AlterConfigOp.OpType.DELETE));
        admin().incrementalAlterConfigs(Map.of(topic, changes)).all().get();
        Expect.eventually("retention.ms", "3600000", () -> config(topic, "retention.ms"));
        Expect.eventually("cleanup.policy", "delete", () -> config(topic, "cleanup.policy"));
    }

    private static void deleteRecords(Context context) throws Exception {
        var partition = context.topic(1);
        var values = numbered("v", 10);
        send(context.producer(), partition, values);
        var result = admin().deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(6)));
        Expect.equal("low watermark", 6L, result.lowWatermarks().get(partition).get().lowWatermark());
        Expect.equal("start", 6L, Context.offset(admin(), partition, OffsetSpec.earliest()));
        Expect.equal("first by time", 6L, Context.offset(admin(), partition, OffsetSpec.forTimestamp(1)));
        var reader = context.reader(partition);
        reader.seek(partition, 2);
        expect(reader, values.subList(6, 10));
        var beyond = Map.of(partition, RecordsToDelete.beforeOffset(11));
        refused(OffsetOutOfRangeException.class, () -> admin().deleteRecords(beyond).all().get());
    }

    private static void groups(Context context) throws Exception {
        var partition = context.topic(1);
        var group = "a group: ü/" + context.name;
        var member = new Member(context, "group.id=" + group, "client.id=the-client").having(1);
        var described = describeGroup(group);
        Expect.equal("state", "Stable", described.state().toString());
        Expect.equal("assignor", "range", described.partitionAssignor());
        var only = described.members().iterator().next();
        Expect.equal("client", "the-client at /127.0.0.1", only.clientId() + " at " + only.host());
        Expect.equal("assignment", Set.of(partition), only.assignment().topicPartitions());
        Expect.equal("listed", true, isListed(group));
        refused(GroupNotEmptyException.class, () -> admin().deleteConsumerGroups(List.of(group)).all().get());

        send(context.producer(), partition, "v");
        Expect.eventually("records", 1, member.values::size);
        member.close();
        Expect.eventually("state", "Empty", () -> describeGroup(group).state().toString());
        Expect.equal("offset", 1L, committed(group).get(partition).offset());
        admin().deleteConsumerGroups(List.of(group)).all().get();
        Expect.equal("listed", false, isListed(group));
        Expect.equal("offsets", Map.of(), committed(group));
        refused(GroupIdNotFoundException.class, () -> admin().deleteConsumerGroups(List.of(group)).all().get());
    }

    private static void offsets(Context context) throws Exception {
        var partition = context.topic(1);
        var group = context.name;
        send(context.producer(), partition, "a", "b", "c");
        var two = Map.of(partition, new OffsetAndMetadata(2));
        admin().alterConsumerGroupOffsets(group, two).all().get();
        var member = new Member(context).having(1);
        Expect.eventually("records", List.of("c"), () -> member.values);
        refused(UnknownMemberIdException.class, () -> admin().alterConsumerGroupOffsets(group, two).all().get());
        Expect.Action delete = () -> admin().deleteConsumerGroupOffsets(group, Set.of(partition)).all().get();
        refused(GroupSubscribedToTopicException.class, delete);
        member.close();
        delete.run();
        Expect.equal("offsets", Map.of(), committed(group));
    }

    private static void wideOffsets(Context context) throws Exception {
        context.topic(4);
        var producer = context.transactional(context.name);
        var group = context.consumer("group.id=" + context.name).groupMetadata();
        for (long first : new long[] {(1L << 53) - 1, Long.MAX_VALUE - 3, (1L << 60) + 1}) {
            var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
            for (int at = 0; at < 4; at++) offsets.put(new TopicPartition(context.name, at), new OffsetAndMetadata(first + at));
            if (first == (1L << 60) + 1) {
                producer.beginTransaction();
                producer.sendOffsetsToTransaction(offsets, group);
                producer.commitTransaction();
            } else admin().alterConsumerGroupOffsets(context.name, offsets).all().get();
            Expect.eventually("offsets", offsets, () -> committed(context.name));
        }
    }

    private static void removeMember(Context context) throws Exception {
        context.topic(1);
        new Member(context, "group.instance.id=gone", "session.timeout.ms=600000").having(1).close();
        Expect.equal("members", 1, describeGroup(context.name).members().size());
        var gone = new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove("gone")));
        admin().removeMembersFromConsumerGroup(context.name, gone).all().get();
        new Member(context).having(1);
    }

    static Map<TopicPartition, OffsetAndMetadata> committed(String group) throws Exception {
        return admin().listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
    }

    private static boolean isListed(String group) throws Exception {
        return admin().listConsumerGroups().all().get().stream().anyMatch(each -> each.groupId().equals(group));
    }

    private static ConsumerGroupDescription describeGroup(String group) throws Exception {
        return admin().describeConsumerGroups(List.of(group)).all().get().get(group);
    }

    private static TopicDescription describe(String topic) throws Exception {
        return admin().describeTopics(List.of(topic)).allTopicNames().get().get(topic);
    }

    private static String config(ConfigResource resource, String name) throws Exception {
        var entry = admin().describeConfigs(List.of(resource)).all().get().get(resource).get(name);
        return entry == null ? null : entry.value();
    }

    private AdminChecks() {}
}
