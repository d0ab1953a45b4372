package interop;

import static interop.Checks.*;
import static interop.Jms.*;

import jakarta.jms.*;

import java.util.List;
import java.util.Random;

/** What arrives of a message. The two factories can have different protocols. */
record ContentChecks(ConnectionFactory from, ConnectionFactory to) {
    private static final String TEXT = "a\u0000\u00e9\u4e2d\ud83d\ude00";
    /** ActiveMQ's client cannot read its own NUL or emoji in a property or a map. */
    private static final List<Object> VALUES = List.of(true, (byte) -1, (short) -2, -3, Long.MIN_VALUE + 1, 1.5f, 2.0, "\u00e9\u4e2d", "");

    void add() {
        check("bodies", this::bodies);
        check("headers", this::headers);
        check("replies", this::replies);
    }

    void bodies(String name) throws Exception {
        try (var sender = new Jms(from); var receiver = new Jms(to)) {
            var session = sender.session;
            var large = new byte[3_000_000];
            new Random(1).nextBytes(large);
            var bytes = session.createBytesMessage();
            bytes.writeBytes(large);
            var map = session.createMapMessage();
            var stream = session.createStreamMessage();
            for (var value : VALUES) {
                map.setObject("v" + VALUES.indexOf(value), value);
                stream.writeObject(value);
            }
            map.setChar("char", '\u4e2d');
            map.setBytes("bytes", new byte[] {0, -1});
            sender.send(sender.queue(name), TEXT, "", TEXT.repeat(20_000));
            for (var message : List.of(bytes, map, stream, session.createObjectMessage(TEXT), session.createMessage()))
                sender.producer.send(sender.queue(name), message);

            var consumer = receiver.consumer(receiver.queue(name));
            expect(consumer, TEXT, "", TEXT.repeat(20_000));
            bytes = (BytesMessage) take(consumer);
            var got = new byte[(int) bytes.getBodyLength()];
            bytes.readBytes(got);
            equal(got, large);
            map = (MapMessage) take(consumer);
            stream = (StreamMessage) take(consumer);
            for (var value : VALUES) {
                equal(map.getObject("v" + VALUES.indexOf(value)), value);
                equal(stream.readObject(), value);
            }
            equal(map.getObject("char"), '\u4e2d');
            equal(map.getBytes("bytes"), new byte[] {0, -1});
            equal(((ObjectMessage) take(consumer)).getObject(), TEXT);
            var plain = take(consumer);
            equal(plain instanceof TextMessage || plain instanceof BytesMessage, false);
        }
    }

    void headers(String name) throws Exception {
        try (var sender = new Jms(from); var receiver = new Jms(to)) {
            var sent = sender.text("a", "JMSXGroupID", "group", "JMSXGroupSeq", 2);
            for (var value : VALUES) sent.setObjectProperty("v" + VALUES.indexOf(value), value);
            sent.setJMSCorrelationID("order-1");
            sent.setJMSType("order");
            sent.setJMSReplyTo(sender.topic("answers"));
            sender.producer.send(sender.queue(name), sent, DeliveryMode.NON_PERSISTENT, 7, 600_000);
            var selector = "JMSPriority = 7 AND JMSType = 'order' AND JMSDeliveryMode = 'NON_PERSISTENT' AND JMSCorrelationID = 'order-1'"
                + " AND JMSMessageID = '" + sent.getJMSMessageID() + "' AND JMSTimestamp = " + sent.getJMSTimestamp();
            var got = take(receiver.session.createConsumer(receiver.queue(name), selector));
            for (var value : VALUES) equal(got.getObjectProperty("v" + VALUES.indexOf(value)), value);
            equal(headersOf(got), headersOf(sent));
            equal(got.getJMSDestination(), receiver.queue(name));
            equal(got.getJMSReplyTo(), receiver.topic("answers"));
            equal(Math.abs(got.getJMSExpiration() - sent.getJMSExpiration()) < WAIT_MS, true);
            equal(got.getJMSRedelivered(), false);
        }
    }

    void replies(String name) throws Exception {
        try (var client = new Jms(from); var server = new Jms(to)) {
            var requests = server.consumer(server.queue(name));
            for (Destination inbox : List.of(client.session.createTemporaryQueue(), client.session.createTemporaryTopic())) {
                var request = client.text("ping");
                request.setJMSReplyTo(inbox);
                client.producer.send(client.queue(name), request);
                var replies = client.session.createConsumer(inbox, "JMSCorrelationID = '" + request.getJMSMessageID() + "'");
                var got = take(requests);
                var reply = server.text("pong");
                reply.setJMSCorrelationID(got.getJMSMessageID());
                server.producer.send(got.getJMSReplyTo(), reply);
                expect(replies, "pong");
            }
        }
    }

    private static List<Object> headersOf(Message message) throws JMSException {
        return List.of(message.getJMSMessageID(), message.getJMSCorrelationID(), message.getJMSType(), message.getJMSTimestamp(),
            message.getJMSPriority(), message.getJMSDeliveryMode(), message.getStringProperty("JMSXGroupID"), message.getIntProperty("JMSXGroupSeq"));
    }
}
