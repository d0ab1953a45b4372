package interop;

import static interop.Checks.*;

import jakarta.jms.*;

import java.util.Objects;

import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.qpid.jms.JmsConnectionFactory;

/** A connection with one session. It uses only JMS 1.1, which all clients have. */
final class Jms implements AutoCloseable {
    static final String OPENWIRE_URL = System.getenv("OPENWIRE_URL");
    static final String AMQP_URL = System.getenv("AMQP_URL");

    final Connection connection;
    final Session session;
    final MessageProducer producer;

    Jms(ConnectionFactory factory) throws JMSException {
        this(factory, Session.AUTO_ACKNOWLEDGE, null);
    }

    Jms(ConnectionFactory factory, int mode, String clientId) throws JMSException {
        connection = factory.createConnection();
        if (clientId != null) connection.setClientID(clientId);
        connection.start();
        session = connection.createSession(mode == Session.SESSION_TRANSACTED, mode);
        producer = session.createProducer(null);
    }

    static ActiveMQConnectionFactory openWire(String url) {
        var factory = new ActiveMQConnectionFactory(url);
        factory.getRedeliveryPolicy().setInitialRedeliveryDelay(0);
        factory.getRedeliveryPolicy().setRedeliveryDelay(0);
        return factory;
    }

    static JmsConnectionFactory qpid(String url) {
        return new JmsConnectionFactory(url);
    }

    Queue queue(String name) throws JMSException {
        return session.createQueue(name);
    }

    Topic topic(String name) throws JMSException {
        return session.createTopic(name);
    }

    /** @param properties names and values, alternating */
    TextMessage text(String body, Object... properties) throws JMSException {
        var message = session.createTextMessage(body);
        for (int at = 0; at < properties.length; at += 2) message.setObjectProperty((String) properties[at], properties[at + 1]);
        return message;
    }

    void send(Destination to, String... bodies) throws JMSException {
        for (var body : bodies) producer.send(to, text(body));
    }

    MessageConsumer consumer(Destination from) throws JMSException {
        return session.createConsumer(from);
    }

    /** The queue has exactly these messages. */
    void drain(Queue queue, String... bodies) throws JMSException {
        send(queue, "end");
        try (var consumer = consumer(queue)) {
            expect(consumer, bodies);
            expect(consumer, "end");
        }
    }

    static Message take(MessageConsumer consumer) throws JMSException {
        return Objects.requireNonNull(consumer.receive(WAIT_MS / 2), "nothing has arrived");
    }

    /** Returns the last message. */
    static Message expect(MessageConsumer consumer, String... bodies) throws JMSException {
        Message message = null;
        for (var body : bodies) equal(((TextMessage) (message = take(consumer))).getText(), body);
        return message;
    }

    interface Action {
        void run() throws Exception;
    }

    static <T> T refused(Class<T> kind, Action action) throws Exception {
        return thrown(kind, () -> {
            action.run();
            return null;
        });
    }

    @Override
    public void close() throws JMSException {
        connection.close();
    }
}
