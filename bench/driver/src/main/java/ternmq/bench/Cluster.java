package ternmq.bench;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.remoting.protocol.ResponseCode;
import org.apache.rocketmq.remoting.protocol.route.BrokerData;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/**
 * The measured servers, accessed through RocketMQ's admin API: brokers, topics and number of stored
 * messages.
 */
final class Cluster {
    private final Settings settings;
    private final DefaultMQAdminExt admin;
    private final List<String> masters = new ArrayList<>();
    private final Map<String, List<MessageQueue>> queuesOf = new HashMap<>();
    private DefaultMQPullConsumer offsetReader;

    /** @throws IllegalStateException if the NameServer has no master broker */
    Cluster(Settings settings) throws Exception {
        this.settings = settings;
        admin = startAdmin("admin", signerOf(settings.admin));
        for (BrokerData broker : admin.examineBrokerClusterInfo().getBrokerAddrTable().values()) {
            String master = broker.getBrokerAddrs().get(0L);
            if (master != null) masters.add(master);
        }
        if (masters.isEmpty()) throw new IllegalStateException("no master broker is registered at " + settings.namesrv);
        if (settings.admin != null) createUser();
    }

    /** Signs the requests of producers and consumers. Null if the server requires no users. */
    RPCHook signer() {
        return signerOf(settings.id);
    }

    private RPCHook signerOf(String user) {
        return settings.admin == null ? null : new AclClientRPCHook(new SessionCredentials(user, settings.secret));
    }

    private DefaultMQAdminExt startAdmin(String name, RPCHook signer) throws MQClientException {
        DefaultMQAdminExt started = new DefaultMQAdminExt(signer, 20_000);
        started.setNamesrvAddr(settings.namesrv);
        started.setInstanceName(name + "-" + settings.id);
        started.start();
        return started;
    }

    /** Creates a normal user, because servers check no policies for a super user. Fails if they do not apply. */
    private void createUser() throws Exception {
        for (String master : masters) {
            admin.createUser(master, settings.id, settings.secret, "Normal");
            admin.createAcl(master, "User:" + settings.id, List.of("Topic:bench_*", "Group:bench_*"),
                List.of("Pub", "Sub", "Get"), List.of("127.0.0.0/8"), "Allow");
        }
        DefaultMQAdminExt asUser = startAdmin("user", signer());
        try {
            asUser.examineTopicStats(masters.get(0), "TBW102");
            throw new IllegalStateException("the server does not apply policies");
        } catch (MQBrokerException e) {
            if (e.getResponseCode() != ResponseCode.NO_PERMISSION) throw e;
        } finally {
            asUser.shutdown();
        }
    }

    int masterCount() {
        return masters.size();
    }

    /**
     * flushDiskType of the first master, or "?" if the server does not return its configuration.
     */
    String flushDiskType() {
        try {
            return admin.getBrokerConfig(masters.get(0)).getProperty("flushDiskType", "?");
        } catch (Exception e) {
            return "?"; // only shown in reports, no scenario needs it
        }
    }

    /** Creates a topic that no other run uses and waits until it has a route. */
    String newTopic(String name) throws Exception {
        return newTopics(name, 1, settings.queues).get(0);
    }

    List<String> newTopics(String name, int count, int queues) throws Exception {
        List<String> topics = new ArrayList<>();
        for (int i = 0; i < count; i++) topics.add(create(count == 1 ? name : name + i, queues));
        awaitRoute(topics.get(count - 1));
        return topics;
    }

    /**
     * Creates a topic with its queues spread over all masters. Its route may become available
     * later.
     */
    private String create(String name, int queues) throws Exception {
        String topic = "bench_" + name + "_" + settings.id;
        int perMaster = Math.max(1, queues / masters.size());
        for (String master : masters) {
            admin.createAndUpdateTopicConfig(master, new TopicConfig(topic, perMaster, perMaster));
        }
        return topic;
    }

    private void awaitRoute(String topic) throws Exception {
        long deadline = System.nanoTime() + 20_000_000_000L;
        while (true) {
            try {
                if (admin.examineTopicRouteInfo(topic).getBrokerDatas().size() >= masters.size()) return;
            } catch (MQClientException e) {
                if (System.nanoTime() > deadline) throw e;
            }
            if (System.nanoTime() > deadline) throw new IllegalStateException("no route for " + topic);
            Thread.sleep(20);
        }
    }

    /**
     * Sum of the maximum offsets of a topic. Uses a connection of its own, because a busy one would
     * delay the request.
     */
    synchronized long stored(String topic) throws Exception {
        if (offsetReader == null) {
            offsetReader = new DefaultMQPullConsumer("bench_offsets_" + settings.id, signerOf(settings.admin));
            offsetReader.setNamesrvAddr(settings.namesrv);
            offsetReader.setInstanceName("offsets-" + settings.id);
            offsetReader.start();
        }
        if (!queuesOf.containsKey(topic)) {
            queuesOf.put(topic, new ArrayList<>(offsetReader.fetchSubscribeMessageQueues(topic)));
        }
        long sum = 0;
        for (MessageQueue queue : queuesOf.get(topic)) sum += maxOffset(queue);
        return sum;
    }

    private long maxOffset(MessageQueue queue) throws MQClientException {
        for (int tries = 1; ; tries++) {
            try {
                return offsetReader.maxOffset(queue);
            } catch (MQClientException e) {
                if (tries == 5) throw e;
            }
        }
    }

    /** Number of stored messages once it has not changed for a second, after at most one minute. */
    long storedAtRest(String topic) throws Exception {
        long last = -1;
        long since = System.nanoTime();
        long deadline = since + 60_000_000_000L;
        while (System.nanoTime() < deadline) {
            long now = stored(topic);
            if (now != last) {
                last = now;
                since = System.nanoTime();
            } else if (System.nanoTime() - since > 1_000_000_000L) {
                break;
            }
            Thread.sleep(100);
        }
        return last;
    }
}
