package ternmq.bench;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;

/** Shared objects of every scenario: settings, servers, load and result. */
record Bench(Settings settings, Cluster cluster, Load load, Result result) {

    /** Returns a started producer of the official client. */
    DefaultMQProducer producer() throws MQClientException {
        return start(new DefaultMQProducer("bench_p_" + settings.id, cluster.signer()));
    }

    /**
     * Starts a producer with the NameServer's address, a client instance of its own and a long
     * timeout.
     */
    <P extends DefaultMQProducer> P start(P producer) throws MQClientException {
        producer.setNamesrvAddr(settings.namesrv);
        producer.setInstanceName("p-" + settings.id);
        producer.setSendMsgTimeout(10_000);
        producer.setCompressMsgBodyOverHowmuch(Integer.MAX_VALUE); // the server gets the stated size
        producer.start();
        return producer;
    }

    /** Letters that are hard to compress, the same in each run. */
    static byte[] body(int sizeBytes) {
        byte[] body = new byte[sizeBytes];
        Random random = new Random(42);
        for (int i = 0; i < sizeBytes; i++) body[i] = (byte) ('a' + random.nextInt(26));
        return body;
    }

    static List<Message> batch(String topic, byte[] body, int count) {
        List<Message> messages = new ArrayList<>(count);
        for (int i = 0; i < count; i++) messages.add(new Message(topic, body));
        return messages;
    }

    /**
     * Once the number of stored messages no longer changes, compares it with the number that the
     * server confirmed.
     */
    void checkStored(String topic) throws Exception {
        long acknowledged = load.acknowledged();
        long stored = cluster.storedAtRest(topic);
        result.put("acknowledged", acknowledged).put("stored", stored);
        if (stored < acknowledged) result.problem("acknowledged " + acknowledged + " but stored " + stored);
    }
}
