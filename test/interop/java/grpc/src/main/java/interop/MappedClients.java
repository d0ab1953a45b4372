package interop;

import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageDecoder;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * The clients of mapped.mjs. Each line of the input is `KIND ADDRESS TOPIC`. The response is `@TOPIC
 * ok` and the address in the id of the message, or `@TOPIC failed` and the error.
 * Closing a client takes seconds, so all run until the program ends.
 */
public final class MappedClients {
    private static final int SECONDS_MAX = 60;

    public static void main(String[] args) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            String[] words = line.split(" ");
            new Thread(() -> respond(words[0], words[1], words[2])).start();
        }
        Runtime.getRuntime().halt(0);
    }

    private static void respond(String kind, String address, String topic) {
        try {
            String found =
                    kind.equals("grpc")
                            ? grpc(address, topic)
                            : remoting(address, topic, kind.equals("view"));
            System.out.println("@" + topic + " ok " + found);
        } catch (Exception error) {
            error.printStackTrace();
            System.out.println("@" + topic + " failed " + error.toString().replace('\n', ' '));
        }
    }

    /** Sends and consumes. With `views`, it also gets the message from the address in its id. */
    private static String remoting(String namesrv, String topic, boolean views) throws Exception {
        var producer = new DefaultMQProducer(topic);
        producer.setNamesrvAddr(namesrv);
        producer.setInstanceName(topic);
        producer.setSendMsgTimeout(SECONDS_MAX * 1000);
        producer.setMqClientApiTimeout(SECONDS_MAX * 1000);
        producer.start();
        var consumer = new DefaultMQPushConsumer(topic);
        var sent = producer.send(new Message(topic, topic.getBytes(StandardCharsets.UTF_8)));
        var received = new CompletableFuture<String>();
        consumer.setNamesrvAddr(namesrv);
        consumer.setInstanceName(topic + "-consumer");
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setMqClientApiTimeout(SECONDS_MAX * 1000);
        // the client can skip its first heartbeat, and would then wait 30 s
        consumer.setHeartbeatBrokerInterval(500);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener(
                (MessageListenerConcurrently)
                        (messages, context) -> {
                            received.complete(messages.get(0).getMsgId());
                            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
                        });
        consumer.start();
        Expect.equal("consumed", sent.getMsgId(), received.get(SECONDS_MAX, TimeUnit.SECONDS));
        String id = sent.getOffsetMsgId();
        // the producer's own viewMessage would hide an error, and search by key
        var admin = producer.getDefaultMQProducerImpl().getMqClientFactory().getMQAdminImpl();
        if (views) Expect.equal("viewed", sent.getMsgId(), admin.viewMessage(topic, id).getMsgId());
        var host = (InetSocketAddress) MessageDecoder.decodeMessageId(id).getAddress();
        return host.getAddress().getHostAddress() + ":" + host.getPort();
    }

    /** Sends, and receives with a push consumer, which asks for its assignments. */
    private static String grpc(String endpoints, String topic) throws Exception {
        var provider = ClientServiceProvider.loadService();
        var configuration =
                ClientConfiguration.newBuilder()
                        .setEndpoints(endpoints)
                        .enableSsl(false)
                        .setRequestTimeout(Duration.ofSeconds(SECONDS_MAX))
                        .build();
        var received = new CompletableFuture<String>();
        var producer =
                provider.newProducerBuilder()
                        .setClientConfiguration(configuration)
                        .setTopics(topic)
                        .build();
        provider.newPushConsumerBuilder()
                .setClientConfiguration(configuration)
                .setConsumerGroup(topic)
                .setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL))
                .setMessageListener(
                        message -> {
                            received.complete(message.getMessageId().toString());
                            return org.apache.rocketmq.client.apis.consumer.ConsumeResult.SUCCESS;
                        })
                .build();
        var message = provider.newMessageBuilder().setTopic(topic).setBody(new byte[] {1}).build();
        String id = producer.send(message).getMessageId().toString();
        Expect.equal("consumed", id, received.get(SECONDS_MAX, TimeUnit.SECONDS));
        return "";
    }
}
