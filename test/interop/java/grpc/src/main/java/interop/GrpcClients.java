package interop;

import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.MessageListener;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.ProducerBuilder;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;

/** gRPC clients for one check. Its topic and its group have its name, and exist (runner/grpc.mjs). */
record GrpcClients(String name, String accessKey, String secretKey) {
    private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();

    static String text(MessageView message) {
        return StandardCharsets.UTF_8.decode(message.getBody()).toString();
    }

    MessageBuilder message(String text) {
        return PROVIDER.newMessageBuilder().setTopic(name).setBody(text.getBytes(StandardCharsets.UTF_8));
    }

    ProducerBuilder producer() {
        return PROVIDER.newProducerBuilder().setClientConfiguration(configuration()).setTopics(name);
    }

    SimpleConsumer simpleConsumer(String tags) throws ClientException {
        return PROVIDER.newSimpleConsumerBuilder()
                .setClientConfiguration(configuration())
                .setConsumerGroup(name)
                .setSubscriptionExpressions(Map.of(name, new FilterExpression(tags)))
                .setAwaitDuration(Duration.ofSeconds(5))
                .build();
    }

    void push(MessageListener listener) throws ClientException {
        PROVIDER.newPushConsumerBuilder()
                .setClientConfiguration(configuration())
                .setConsumerGroup(name)
                .setSubscriptionExpressions(Map.of(name, FilterExpression.SUB_ALL))
                .setMessageListener(listener)
                .build();
    }

    private ClientConfiguration configuration() {
        var builder =
                ClientConfiguration.newBuilder()
                        .setEndpoints(System.getProperty("interop.proxy"))
                        .setRequestTimeout(Duration.ofSeconds(30));
        if (accessKey != null)
            builder.setCredentialProvider(new StaticSessionCredentialsProvider(accessKey, secretKey));
        return builder.build();
    }
}
