package interop;

import static interop.MatrixChecks.*;
import static java.nio.charset.StandardCharsets.UTF_8;

import jakarta.jms.*;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

import com.rabbitmq.client.AMQP;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.transport.stomp.StompConnection;
import org.apache.qpid.jms.JmsConnectionFactory;
import org.eclipse.paho.mqttv5.client.MqttAsyncClient;
import org.eclipse.paho.mqttv5.common.*;
import org.eclipse.paho.mqttv5.common.packet.*;

/** The clients that reach the topic through amq.topic. */
final class QueueClients {
    private static final String GROUP = "JMSXGroupID";

    static Sender openWire(Consumer<Item> inbox) throws Exception {
        return jms(new ActiveMQConnectionFactory(System.getenv("OPENWIRE_URL")), inbox);
    }

    static Sender qpid(Consumer<Item> inbox) throws Exception {
        return jms(new JmsConnectionFactory(System.getenv("AMQP_URL")), inbox);
    }

    private static Sender jms(ConnectionFactory factory, Consumer<Item> inbox) throws Exception {
        var connection = factory.createConnection();
        var session = connection.createSession();
        var producer = session.createProducer(session.createTopic(TOPIC));
        var consumer = connection.createSession().createConsumer(producer.getDestination());
        connection.start();
        repeat(() -> {
            var message = consumer.receive();
            inbox.accept(new Item(textOf(message), message.getStringProperty(GROUP), message.getStringProperty(HEADER)));
        });
        return item -> {
            var message = session.createTextMessage(item.body());
            message.setStringProperty(GROUP, item.key());
            message.setStringProperty(HEADER, item.header());
            producer.send(message);
        };
    }

    static Sender stomp(Consumer<Item> inbox) throws Exception {
        var connection = new StompConnection();
        connection.open("127.0.0.1", Integer.parseInt(System.getenv("STOMP_PORT")));
        connection.connect("guest", "guest");
        connection.subscribe("/topic/" + TOPIC, "auto", new HashMap<>(Map.of("receipt", "1")));
        connection.receive();
        repeat(() -> {
            var frame = connection.receive(0);
            inbox.accept(itemOf(frame.getContent(), frame.getHeaders()));
        });
        return item -> connection.sendFrame("SEND\ndestination:/topic/%s\n%s:%s\n%s:%s\n\n%s\0".formatted(TOPIC, GROUP, item.key(), HEADER, item.header(), item.body()));
    }

    static Sender amqp(Consumer<Item> inbox) throws Exception {
        var factory = new com.rabbitmq.client.ConnectionFactory();
        factory.setUri(System.getenv("AMQP_URL"));
        var channel = factory.newConnection().createChannel();
        var queue = channel.queueDeclare().getQueue();
        channel.queueBind(queue, "amq.topic", TOPIC);
        channel.basicConsume(queue, true, (tag, got) -> inbox.accept(itemOf(got.getBody(), got.getProperties().getHeaders())), tag -> {});
        return item -> {
            var properties = new AMQP.BasicProperties.Builder().headers(Map.of("x-key", item.key(), HEADER, item.header()));
            channel.basicPublish("amq.topic", TOPIC, properties.build(), item.body().getBytes(UTF_8));
        };
    }

    static Sender mqtt(Consumer<Item> inbox) throws Exception {
        var client = new MqttAsyncClient("tcp://127.0.0.1:" + System.getenv("MQTT_PORT"), "matrix", null);
        client.connect().waitForCompletion();
        // Paho requires this for a listener
        var options = new MqttProperties();
        options.setSubscriptionIdentifiers(List.of(0));
        client.subscribe(new MqttSubscription(TOPIC, 1), null, null, (topic, message) -> {
            var headers = new HashMap<String, String>();
            for (var each : message.getProperties().getUserProperties()) headers.put(each.getKey(), each.getValue());
            inbox.accept(itemOf(message.getPayload(), headers));
        }, options).waitForCompletion();
        return item -> {
            var properties = new MqttProperties();
            properties.setUserProperties(List.of(new UserProperty(GROUP, item.key()), new UserProperty(HEADER, item.header())));
            client.publish(TOPIC, new MqttMessage(item.body().getBytes(UTF_8), 1, false, properties)).waitForCompletion();
        };
    }

    private static Item itemOf(byte[] body, Map<String, ?> headers) {
        return new Item(new String(body, UTF_8), "" + headers.get(headers.containsKey(GROUP) ? GROUP : "x-key"), "" + headers.get(HEADER));
    }

    private static String textOf(Message message) throws JMSException {
        if (!(message instanceof BytesMessage bytes)) return ((TextMessage) message).getText();
        var body = new byte[(int) bytes.getBodyLength()];
        bytes.readBytes(body);
        return new String(body, UTF_8);
    }
}
