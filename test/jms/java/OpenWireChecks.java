package interop;

import static interop.Checks.*;
import static interop.Jms.*;
import static jakarta.jms.Session.*;

import jakarta.jms.*;

import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.stream.IntStream;

import javax.net.ssl.TrustManagerFactory;
import javax.transaction.xa.XAException;
import javax.transaction.xa.XAResource;

import org.apache.activemq.ActiveMQConnection;
import org.apache.activemq.ActiveMQSession;
import org.apache.activemq.ActiveMQSslConnectionFactory;
import org.apache.activemq.ActiveMQXAConnectionFactory;
import org.apache.activemq.advisory.DestinationSource;
import org.apache.activemq.command.ActiveMQDestination;
import org.apache.activemq.command.ActiveMQMessage;
import org.apache.activemq.command.XATransactionId;

/** Checks of ActiveMQ's client. Arguments: the names of checks. Default: all. */
public final class OpenWireChecks {
    private static final ConnectionFactory PLAIN = openWire(OPENWIRE_URL);

    public static void main(String[] names) {
        new JmsChecks(PLAIN).add();
        check("compressed", new ContentChecks(with("jms.useCompression=true"), PLAIN)::bodies);
        check("versions", OpenWireChecks::versions);
        check("keep-alives", OpenWireChecks::keepAlives);
        check("acks", OpenWireChecks::acks);
        check("pulls", OpenWireChecks::pulls);
        check("windows", OpenWireChecks::windows);
        check("composite", OpenWireChecks::composite);
        check("exclusive", OpenWireChecks::exclusive);
        check("delays", OpenWireChecks::delays);
        check("originals", OpenWireChecks::originals);
        check("queue-list", OpenWireChecks::queueList);
        check("no-local-queue", OpenWireChecks::noLocalQueue);
        check("second-login", OpenWireChecks::secondLogin);
        if (System.getenv("BROKER_KIND").equals("ternmq")) {
            check("refusals", OpenWireChecks::refusals);
            check("xa", OpenWireChecks::xa);
            check("tls", OpenWireChecks::tls);
            check("failover", OpenWireChecks::failover);
        }
        run(names);
    }

    private static ConnectionFactory with(String options) {
        return openWire(OPENWIRE_URL + "?" + options);
    }

    private static String[] numbers(int count) {
        return IntStream.range(0, count).mapToObj(String::valueOf).toArray(String[]::new);
    }

    private static void originals(String name) throws Exception {
        try (var jms = new Jms(PLAIN)) {
            var topic = jms.topic("VirtualTopic." + name);
            var queue = jms.queue("Consumer.A.VirtualTopic." + name);
            var consumer = jms.consumer(queue);
            var composite = jms.queue(queue.getQueueName() + ",topic://" + name);
            for (var sent : List.of(topic, composite, queue)) {
                jms.send(sent, "a");
                var message = (ActiveMQMessage) expect(consumer, "a");
                equal(message.getJMSDestination(), queue);
                equal(String.valueOf(message.getOriginalDestination()), sent == queue ? "null" : sent.toString());
            }
        }
    }

    private static void queueList(String name) throws Exception {
        try (var jms = new Jms(PLAIN)) {
            var connection = (ActiveMQConnection) jms.connection;
            var events = new LinkedBlockingQueue<String>();
            jms.send(jms.queue(name + ".old"), "a");
            var source = new DestinationSource(connection);
            source.setDestinationListener(event -> {
                var changed = event.getDestination().getPhysicalName();
                if (changed.startsWith(name)) events.add((event.isAddOperation() ? "+" : "-") + changed.substring(name.length()));
            });
            source.start();
            equal(next(events), "+.old");
            jms.send(jms.queue(name + ".new"), "a");
            equal(next(events), "+.new");
            connection.destroyDestination((ActiveMQDestination) jms.queue(name + ".old"));
            equal(next(events), "-.old");
            equal(source.getQueues().stream().filter(each -> each.getPhysicalName().startsWith(name)).toList(), List.of(jms.queue(name + ".new")));
        }
    }

    private static void noLocalQueue(String name) throws Exception {
        try (var jms = new Jms(PLAIN); var other = new Jms(PLAIN)) {
            var queue = jms.queue(name);
            try (var consumer = jms.session.createConsumer(queue, null, true)) {
                jms.send(queue, "own");
                other.send(queue, "foreign");
                expect(consumer, "foreign");
            }
            other.drain(queue, "own");
        }
    }

    private static void versions(String name) throws Exception {
        for (int version : List.of(1, 9, 10, 11)) {
            try (var old = new Jms(with("wireFormat.version=" + version)); var jms = new Jms(PLAIN)) {
                var queue = jms.queue(name + version);
                jms.send(queue, "new");
                old.drain(queue, "new");
                old.send(queue, "old");
                jms.drain(queue, "old");
            }
        }
    }

    private static void keepAlives(String name) throws Exception {
        try (var connection = with("wireFormat.maxInactivityDuration=2500&wireFormat.maxInactivityDurationInitalDelay=1").createConnection()) {
            Thread.sleep(5500);
            connection.start();
        }
    }

    private static void acks(String name) throws Exception {
        var small = with("jms.prefetchPolicy.all=4&jms.optimizeAcknowledge=true");
        try (var plain = new Jms(PLAIN)) {
            var queue = plain.queue(name);
            for (int mode : List.of(AUTO_ACKNOWLEDGE, DUPS_OK_ACKNOWLEDGE, CLIENT_ACKNOWLEDGE, SESSION_TRANSACTED)) {
                plain.send(queue, numbers(11));
                try (var jms = new Jms(small, mode, null)) {
                    expect(jms.consumer(queue), numbers(11)).acknowledge();
                    if (mode == SESSION_TRANSACTED) jms.session.commit();
                }
                plain.drain(queue);
            }
            plain.send(queue, numbers(3));
            try (var jms = new Jms(small, ActiveMQSession.INDIVIDUAL_ACKNOWLEDGE, null)) {
                expect(jms.consumer(queue), "0", "1").acknowledge();
            }
            plain.drain(queue, "0", "2");
            var late = plain.consumer(queue);
            plain.producer.send(queue, plain.text("expired", "origin", name), DeliveryMode.PERSISTENT, 4, 200);
            Thread.sleep(300);
            equal(late.receiveNoWait(), null);
            expect(plain.session.createConsumer(plain.queue("ActiveMQ.DLQ"), "origin = '" + name + "'"), "expired");
        }
    }

    private static void pulls(String name) throws Exception {
        try (var jms = new Jms(with("jms.prefetchPolicy.all=0")); var other = new Jms(with("jms.prefetchPolicy.all=2"))) {
            var queue = jms.queue(name);
            var consumer = jms.consumer(queue);
            equal(consumer.receiveNoWait(), null);
            equal(consumer.receive(50), null);
            jms.send(queue, numbers(4));
            for (var each : List.of(jms, other)) equal(Collections.list(each.session.createBrowser(queue).getEnumeration()).size(), 4);
            equal(((TextMessage) consumer.receiveNoWait()).getText(), "0");
            equal(((TextMessage) consumer.receive()).getText(), "1");
            other.drain(queue, "2", "3");
        }
    }

    private static void windows(String name) throws Exception {
        try (var jms = new Jms(with("jms.useAsyncSend=true&jms.producerWindowSize=2000"))) {
            for (var body : numbers(300)) jms.producer.send(jms.queue(name), jms.text(body, "padding", "x".repeat(50)));
            jms.drain(jms.queue(name), numbers(300));
        }
    }

    private static void composite(String name) throws Exception {
        try (var jms = new Jms(PLAIN)) {
            var events = jms.consumer(jms.topic(name));
            jms.send(jms.queue(name + ".a," + name + ".b," + name + ".c,topic://" + name), "all");
            equal(expect(events, "all").getJMSDestination(), jms.topic(name));
            expect(jms.consumer(jms.queue(name + ".a," + name + ".b")), "all", "all");
            jms.drain(jms.queue(name + ".c"), "all");
        }
    }

    private static void exclusive(String name) throws Exception {
        try (var jms = new Jms(PLAIN)) {
            var queue = jms.queue(name + "?consumer.exclusive=true");
            var first = jms.consumer(queue);
            var second = jms.consumer(queue);
            jms.send(queue, numbers(4));
            equal(jms.consumer(jms.queue(name + "?consumer.prefetchSize=0")).receive(20), null);
            expect(first, "0", "1", "2");
            first.close();
            expect(second, "3");
        }
    }

    private static void delays(String name) throws Exception {
        try (var jms = new Jms(PLAIN)) {
            long dueMs = System.currentTimeMillis() + 1000;
            jms.producer.send(jms.queue(name), jms.text("late", "AMQ_SCHEDULED_DELAY", 1000L));
            equal(expect(jms.consumer(jms.queue(name)), "late").propertyExists("AMQ_SCHEDULED_DELAY"), false);
            equal(System.currentTimeMillis() >= dueMs, true);
        }
    }

    /** Pools of application servers use a socket again. */
    private static void secondLogin(String name) throws Exception {
        try (var jms = new Jms(PLAIN, AUTO_ACKNOWLEDGE, name)) {
            var queue = jms.queue(name);
            jms.send(queue, "a");
            ((ActiveMQConnection) jms.connection).doCleanup(true);
            jms.connection.setClientID(name);
            jms.connection.start();
            expect(jms.connection.createSession(false, AUTO_ACKNOWLEDGE).createConsumer(queue), "a");
        }
    }

    private static void refusals(String name) throws Exception {
        try (var jms = new Jms(PLAIN); var transacted = new Jms(PLAIN, SESSION_TRANSACTED, null)) {
            var queue = jms.queue(name);
            var errors = new LinkedBlockingQueue<JMSException>();
            jms.connection.setExceptionListener(errors::add);
            mentions(refused(JMSException.class, () -> jms.send(queue, "x".repeat(5 << 20))), "maxMessageSize");
            mentions(refused(JMSException.class, () -> jms.producer.send(queue, jms.text("", "AMQ_SCHEDULED_REPEAT", 2))), "REPEAT");
            var cron = jms.text("", "AMQ_SCHEDULED_CRON", "0 * * * *");
            jms.producer.send(queue, cron, DeliveryMode.NON_PERSISTENT, 4, 0);
            mentions(next(errors), "CRON");
            transacted.send(queue, "partial");
            transacted.producer.send(queue, cron);
            mentions(refused(TransactionRolledBackException.class, transacted.session::commit), "CRON");
            jms.drain(queue);
        }
    }

    private static void xa(String name) throws Exception {
        try (var connection = new ActiveMQXAConnectionFactory(OPENWIRE_URL).createXAConnection()) {
            var resource = connection.createXASession().getXAResource();
            var id = new XATransactionId();
            id.setGlobalTransactionId(name.getBytes());
            id.setBranchQualifier(name.getBytes());
            mentions(refused(XAException.class, () -> resource.recover(XAResource.TMSTARTRSCAN)), "XA transactions");
            mentions(refused(XAException.class, () -> {
                resource.start(id, XAResource.TMNOFLAGS);
                resource.end(id, XAResource.TMSUCCESS);
            }), "XA transactions");
        }
    }

    private static void tls(String name) throws Exception {
        var store = KeyStore.getInstance("PKCS12");
        store.load(null, null);
        try (var file = new FileInputStream(System.getenv("BROKER_CA"))) {
            store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(file));
        }
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        var factory = new ActiveMQSslConnectionFactory(OPENWIRE_URL.replace("tcp:", "ssl:"));
        factory.setKeyAndTrustManagers(null, trust.getTrustManagers(), null);
        try (var jms = new Jms(factory)) {
            jms.drain(jms.queue(name));
        }
    }

    /** The client's duplicate audit would reject the second delivery of an unacknowledged message. */
    private static void failover(String name) throws Exception {
        var factory = openWire("failover:(" + OPENWIRE_URL + ")?maxReconnectDelay=100");
        try (var jms = new Jms(factory, ActiveMQSession.INDIVIDUAL_ACKNOWLEDGE, name); var mover = new Jms(factory, SESSION_TRANSACTED, null)) {
            var errors = new LinkedBlockingQueue<JMSException>();
            jms.connection.setExceptionListener(errors::add);
            var inbox = jms.session.createTemporaryQueue();
            var replies = jms.consumer(inbox);
            var sent = jms.text("held");
            jms.producer.send(jms.queue(name), sent);
            jms.send(jms.queue(name + ".in"), "moved");
            var consumer = jms.consumer(jms.queue(name));
            var source = mover.consumer(jms.queue(name + ".in"));
            expect(consumer, "held");
            expect(source, "moved");
            mover.send(jms.queue(name + ".out"), "lost");
            Control.kill();
            equal(expect(consumer, "held").getJMSMessageID(), sent.getJMSMessageID());
            refused(TransactionRolledBackException.class, mover.session::commit);
            expect(source, "moved");
            mover.send(jms.queue(name + ".out"), "moved");
            mover.session.commit();
            jms.drain(jms.queue(name + ".out"), "moved");
            jms.send(inbox, "reply");
            expect(replies, "reply");
            equal(errors.poll(), null);
        }
    }

    private static void mentions(Exception error, String text) {
        if (!error.getMessage().contains(text)) throw new AssertionError("expected " + text, error);
    }
}
