package interop;

import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;

/**
 * A producer and an ordered consumer that report everything to the fault tests of Raft groups.
 * test/faults/cluster/official-client.ts describes the lines.
 */
final class Driven {
    private static final int QUICK_ROUTES_MS = 250;
    private static final int QUICK_SEND_MS_MAX = 1000;

    private final String topic;
    private final DefaultMQProducer producer;

    private Driven(String topic, String group, boolean isQuick) throws Exception {
        this.topic = topic;
        producer = new DefaultMQProducer(group + "-producer", AclChecks.hook());
        producer.setSendMsgTimeout(
                Integer.getInteger("interop.requestMs", producer.getSendMsgTimeout()));
        producer.setMqClientApiTimeout(producer.getSendMsgTimeout());
        if (isQuick) {
            producer.setPollNameServerInterval(QUICK_ROUTES_MS);
            producer.setSendMsgTimeout(QUICK_SEND_MS_MAX);
        }
        producer.start();
    }

    static void run(String topic, String group, boolean isQuick) throws Exception {
        var all = new ArrayList<Driven>();
        while (all.size() < Integer.getInteger("interop.producers", 1)) {
            all.add(new Driven(topic, group, isQuick));
        }
        consume(topic, group);
        System.out.println("@ready");
        var threads = Executors.newCachedThreadPool();
        var lines = new BufferedReader(new InputStreamReader(System.in));
        for (var line = lines.readLine(); line != null; line = lines.readLine()) {
            var words = line.split("\t");
            var driven = all.get(Integer.parseInt(words[5]) % all.size());
            threads.execute(() -> System.out.println(driven.respond(words)));
        }
        System.exit(0);
    }

    private static void consume(String topic, String group) throws Exception {
        var consumer = Context.configured(new DefaultMQPushConsumer(group, AclChecks.hook()));
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener(
                (MessageListenerOrderly)
                        (batch, ignored) -> {
                            batch.forEach(Driven::report);
                            return ConsumeOrderlyStatus.SUCCESS;
                        });
        consumer.start();
    }

    private static void report(MessageExt message) {
        var number = new String(message.getBody(), StandardCharsets.ISO_8859_1).split(" ")[1];
        System.out.println(
                "@got %s %d %d".formatted(number, message.getQueueId(), message.getQueueOffset()));
    }

    private String respond(String[] words) {
        try {
            var message = new Message(topic, words[1].getBytes(StandardCharsets.ISO_8859_1));
            if (words[4].equals("oneway")) {
                producer.sendOneway(message);
                return "@sent " + words[0];
            }
            var result =
                    switch (words[4]) {
                        case "key" ->
                                producer.send(message, new SelectMessageQueueByHash(), words[5]);
                        case "async" -> sendAsync(message);
                        default -> send(message, words[2], Integer.parseInt(words[3]));
                    };
            if (result.getSendStatus() != SendStatus.SEND_OK) {
                return "@failed " + words[0] + " " + result.getSendStatus();
            }
            return "@sent %s %d %d %s"
                    .formatted(
                            words[0],
                            result.getMessageQueue().getQueueId(),
                            result.getQueueOffset(),
                            result.getOffsetMsgId());
        } catch (Exception reason) {
            return "@failed %s %s (%s)"
                    .formatted(words[0], reason, reason.getCause())
                    .replace('\n', ' ');
        }
    }

    private SendResult sendAsync(Message message) throws Exception {
        var result = new CompletableFuture<SendResult>();
        producer.send(
                message,
                new SendCallback() {
                    @Override
                    public void onSuccess(SendResult sent) {
                        result.complete(sent);
                    }

                    @Override
                    public void onException(Throwable reason) {
                        result.completeExceptionally(reason);
                    }
                });
        return result.get();
    }

    private SendResult send(Message message, String brokerName, int queueId) throws Exception {
        if (queueId < 0) return producer.send(message);
        return producer.send(message, new MessageQueue(topic, brokerName, queueId));
    }
}
