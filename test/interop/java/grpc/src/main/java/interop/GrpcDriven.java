package interop;

import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.Message;
import org.apache.rocketmq.client.apis.producer.Producer;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Executors;

/**
 * A gRPC producer and a simple consumer for the fault tests. Arguments: TOPIC GROUP.
 * test/faults/cluster/official-client.ts describes the lines.
 */
public final class GrpcDriven {
    private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
    private static final Duration TIMEOUT =
            Duration.ofMillis(Integer.getInteger("interop.requestMs", 3000));
    private static final int RECEIVERS = 3;
    private static final int REST_MS = 100;

    public static void main(String[] args) throws Exception {
        var topic = args[0];
        var configuration =
                ClientConfiguration.newBuilder()
                        .setEndpoints(GrpcClients.ENDPOINTS)
                        .enableSsl(false)
                        .setRequestTimeout(TIMEOUT)
                        .setCredentialProvider(
                                new StaticSessionCredentialsProvider(
                                        System.getProperty("interop.accessKey"),
                                        System.getProperty("interop.secretKey")))
                        .build();
        var producer =
                PROVIDER.newProducerBuilder()
                        .setClientConfiguration(configuration)
                        .setTopics(topic)
                        .build();
        var consumer =
                PROVIDER.newSimpleConsumerBuilder()
                        .setClientConfiguration(configuration)
                        .setConsumerGroup(args[1])
                        .setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL))
                        .setAwaitDuration(Duration.ofSeconds(5))
                        .build();
        var threads = Executors.newCachedThreadPool();
        for (int count = 0; count < RECEIVERS; count++) threads.submit(() -> consume(consumer));
        System.out.println("@ready");
        var lines = new BufferedReader(new InputStreamReader(System.in));
        for (var line = lines.readLine(); line != null; line = lines.readLine()) {
            var words = line.split("\t");
            var body = words[1].getBytes(StandardCharsets.ISO_8859_1);
            var builder = PROVIDER.newMessageBuilder().setTopic(topic).setBody(body);
            if (words[4].equals("key")) builder.setMessageGroup(words[5]);
            var message = builder.build();
            threads.execute(() -> System.out.println(send(producer, words[0], message)));
        }
        Runtime.getRuntime().halt(0);
    }

    private static Void consume(SimpleConsumer consumer) throws InterruptedException {
        while (true) {
            var call = "receive";
            try {
                for (var message : consumer.receive(32, TIMEOUT.multipliedBy(4))) {
                    System.out.println("@got " + GrpcClients.text(message).split(" ")[1]);
                    call = "ack";
                    consumer.ack(message);
                }
            } catch (Exception reason) {
                System.out.println(("@error " + call + ": " + reason).replace('\n', ' '));
            }
            Thread.sleep(REST_MS);
        }
    }

    private static String send(Producer producer, String number, Message message) {
        try {
            producer.send(message);
            return "@sent " + number;
        } catch (Exception reason) {
            return "@failed %s %s".formatted(number, reason).replace('\n', ' ');
        }
    }

    private GrpcDriven() {}
}
