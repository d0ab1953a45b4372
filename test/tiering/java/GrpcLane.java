import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;

final class GrpcLane extends Lane {
    private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
    private static final Duration INVISIBLE = Duration.ofMinutes(10);

    private final Producer producer;
    private final SimpleConsumer consumer;

    GrpcLane(String address) throws Exception {
        super("grpc");
        var configuration = ClientConfiguration.newBuilder()
                .setEndpoints(address)
                .enableSsl(false)
                .setRequestTimeout(Duration.ofSeconds(20))
                .build();
        producer = PROVIDER.newProducerBuilder().setClientConfiguration(configuration).setTopics(name).build();
        consumer = PROVIDER.newSimpleConsumerBuilder()
                .setClientConfiguration(configuration)
                .setConsumerGroup(name)
                .setSubscriptionExpressions(Map.of(name, FilterExpression.SUB_ALL))
                .setAwaitDuration(Duration.ofSeconds(5))
                .build();
        // a group begins where the queue ends at its first call
        consumer.receive(1, INVISIBLE);
    }

    @Override
    boolean send(int number, byte[] body) throws Exception {
        try {
            producer.send(PROVIDER.newMessageBuilder().setTopic(name).setBody(body).build());
            return true;
        } catch (ClientException error) {
            return refused(error);
        }
    }

    @Override
    void consume() throws Exception {
        while (true) {
            for (var message : receive()) {
                var body = new byte[message.getBody().remaining()];
                message.getBody().get(body);
                take(body);
                consumer.ack(message);
            }
        }
    }

    /** This client leaves retries to its program. */
    private List<MessageView> receive() throws InterruptedException {
        try {
            return consumer.receive(32, INVISIBLE);
        } catch (ClientException error) {
            System.err.println(error);
            Thread.sleep(500);
            return List.of();
        }
    }
}
