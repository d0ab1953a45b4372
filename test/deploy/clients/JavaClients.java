import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.jms.Session;
import java.time.Duration;
import java.util.Map;
import java.util.UUID;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.rocketmq.client.apis.*;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;

/** The official clients of the two protocols for which main.ts has only those of the test kits. */
public final class JavaClients {
    private static final Duration WAIT = Duration.ofSeconds(20);
    private static final boolean HAS_TLS = System.getProperty("javax.net.ssl.trustStore") != null;

    /** The arguments: the addresses for OpenWire and gRPC, a topic, and optionally a user and a password. */
    public static void main(String[] args) {
        var user = args.length > 3 ? args[3] : null;
        var password = args.length > 3 ? args[4] : null;
        var name = UUID.randomUUID().toString();
        try {
            openWire(args[0], user, password, name);
            grpc(args[1], args[2], user, password, name);
        } catch (Exception error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0);
    }

    private static void openWire(String address, String user, String password, String name) throws Exception {
        try (var connection = new ActiveMQConnectionFactory((HAS_TLS ? "ssl://" : "tcp://") + address).createConnection(user, password)) {
            var session = connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
            var queue = session.createQueue(name);
            session.createProducer(queue).send(session.createTextMessage(name));
            connection.start();
            var message = session.createConsumer(queue).receive(WAIT.toMillis());
            if (message == null || !name.equals(message.getBody(String.class))) throw new Exception("OpenWire got " + message);
        }
    }

    private static void grpc(String address, String topic, String user, String password, String name) throws Exception {
        var provider = ClientServiceProvider.loadService();
        var builder = ClientConfiguration.newBuilder().setEndpoints(address).enableSsl(HAS_TLS).setRequestTimeout(WAIT);
        if (user != null) builder.setCredentialProvider(new StaticSessionCredentialsProvider(user, password));
        var producer = provider.newProducerBuilder().setClientConfiguration(builder.build()).setTopics(topic).build();
        var consumer = provider.newSimpleConsumerBuilder().setClientConfiguration(builder.build()).setConsumerGroup(name)
            .setAwaitDuration(Duration.ofSeconds(1)).setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL)).build();
        // a group begins where the queue ends at its first call
        for (int round = 0; round < 20; round++) {
            producer.send(provider.newMessageBuilder().setTopic(topic).setBody(name.getBytes(UTF_8)).build());
            for (var message : consumer.receive(32, WAIT))
                if (name.contentEquals(UTF_8.decode(message.getBody()))) return;
        }
        throw new Exception("gRPC got no message");
    }
}
