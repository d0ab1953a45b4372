package interop;

import static interop.Checks.*;
import static interop.Jms.*;

import jakarta.jms.*;

import java.io.FileInputStream;
import java.net.Socket;
import java.net.URI;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.List;
import java.util.function.BooleanSupplier;

import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

import org.apache.qpid.proton.Proton;
import org.apache.qpid.proton.amqp.Symbol;
import org.apache.qpid.proton.amqp.messaging.*;
import org.apache.qpid.proton.amqp.transport.ReceiverSettleMode;
import org.apache.qpid.proton.engine.Transport;

/** Checks of Qpid JMS. Arguments: the names of checks. Default: all. */
public final class QpidChecks {
    private static final ConnectionFactory PULLING = with("jms.prefetchPolicy.all=0");

    public static void main(String[] names) {
        check("shared", name -> shared(name, false));
        check("shared-durable", name -> shared(name, true));
        check("delivery-delay", QpidChecks::deliveryDelay);
        check("open-and-attach", QpidChecks::openAndAttach);
        check("prefetch-0", QpidChecks::prefetchZero);
        check("closed-connection", QpidChecks::closedConnection);
        check("presettled", new ContentChecks(with("jms.presettlePolicy.presettleAll=true&amqp.saslLayer=false"),
                with("jms.presettlePolicy.presettleAll=true&amqp.maxFrameSize=4096"))::bodies);
        check("uuid-ids", new ContentChecks(with("jms.messageIDPolicy.messageIDType=UUID"), PULLING)::replies);
        // the test servers of ActiveMQ have no certificate
        if (System.getenv("BROKER_KIND").equals("ternmq")) check("tls", QpidChecks::tls);
        // ActiveMQ takes such an address for the name of a queue
        if (System.getenv("BROKER_KIND").equals("ternmq")) check("rabbitmq-addresses", QpidChecks::rabbitAddresses);
        new JmsChecks(qpid(AMQP_URL)).add();
        run(names);
    }

    private static ConnectionFactory with(String options) {
        return qpid(AMQP_URL + "?" + options);
    }

    private static MessageConsumer join(Jms jms, String name, boolean isDurable, String selector) throws JMSException {
        return isDurable ? jms.session.createSharedDurableConsumer(jms.topic(name), name, selector)
                : jms.session.createSharedConsumer(jms.topic(name), name, selector);
    }

    private static void shared(String name, boolean isDurable) throws Exception {
        try (var one = new Jms(PULLING); var two = new Jms(PULLING); var other = new Jms(PULLING, Session.AUTO_ACKNOWLEDGE, name)) {
            var topic = one.topic(name);
            try (var first = join(one, name, isDurable, null); var second = join(two, name, isDurable, null)) {
                refused(JMSException.class, () -> { try (var third = new Jms(PULLING)) { join(third, name, isDurable, "n = 1"); } });
                refused(JMSException.class, () -> { try (var third = new Jms(PULLING)) { third.session.unsubscribe(name); } });
                var separate = join(other, name, isDurable, null);
                one.send(topic, "1", "2", "3");
                expect(first, "1");
                expect(second, "2");
                expect(separate, "1", "2", "3");
            }
            try (var again = join(two, name, isDurable, null)) {
                one.send(topic, "4");
                expect(again, isDurable ? "3" : "4");
            }
            if (isDurable) one.session.unsubscribe(name);
            refused(InvalidDestinationException.class, () -> one.session.unsubscribe(name));
        }
    }

    private static void deliveryDelay(String name) throws Exception {
        try (var jms = new Jms(qpid(AMQP_URL))) {
            var consumer = jms.consumer(jms.queue(name));
            for (long delayMs : List.of(600_000L, 500L)) {
                jms.producer.setDeliveryDelay(delayMs);
                jms.send(jms.queue(name), "" + delayMs);
            }
            equal(expect(consumer, "500").getJMSDeliveryTime() <= System.currentTimeMillis(), true);
        }
    }

    /** Reads the frames with Proton, the engine of Qpid JMS. */
    private static void openAndAttach(String name) throws Exception {
        var delayed = new Symbol[] {Symbol.valueOf("DELAYED_DELIVERY")};
        var connection = Proton.connection();
        connection.setContainer(name);
        var transport = Proton.transport();
        transport.sasl().client();
        transport.sasl().setMechanisms("ANONYMOUS");
        transport.bind(connection);
        connection.open();
        var session = connection.session();
        session.open();
        var sender = session.sender("sender");
        var target = new Target();
        target.setDynamic(true);
        sender.setSource(new Source());
        sender.setTarget(target);
        sender.setDesiredCapabilities(delayed);
        sender.setReceiverSettleMode(ReceiverSettleMode.SECOND);
        var receiver = session.receiver("receiver");
        var source = new Source();
        source.setAddress(name);
        source.setDefaultOutcome(Released.getInstance());
        source.setOutcomes(Accepted.DESCRIPTOR_SYMBOL, Released.DESCRIPTOR_SYMBOL);
        receiver.setSource(source);
        receiver.setTarget(new Target());
        sender.open();
        receiver.open();
        exchangeUntil(transport, () -> sender.getRemoteTarget() != null && receiver.getRemoteSource() != null);
        for (var kind : List.of("queue", "topic"))
            equal(connection.getRemoteProperties().get(Symbol.valueOf(kind + "-prefix")), kind + "://");
        equal(sender.getRemoteOfferedCapabilities(), delayed);
        equal(sender.getRemoteReceiverSettleMode(), ReceiverSettleMode.FIRST);
        var node = (Target) sender.getRemoteTarget();
        equal(node.getDynamicNodeProperties().get(Symbol.valueOf("lifetime-policy")), DeleteOnClose.getInstance());
        equal(node.getCapabilities(), new Symbol[] {Symbol.valueOf("temporary-queue")});
        var stated = (Source) receiver.getRemoteSource();
        equal(stated.getDefaultOutcome(), source.getDefaultOutcome());
        equal(stated.getOutcomes(), source.getOutcomes());
    }

    private static void exchangeUntil(Transport transport, BooleanSupplier isDone) throws Exception {
        var uri = URI.create(AMQP_URL);
        try (var socket = new Socket(uri.getHost(), uri.getPort())) {
            while (!isDone.getAsBoolean()) {
                for (int count; (count = transport.pending()) > 0; transport.pop(count)) {
                    var bytes = new byte[count];
                    transport.head().get(bytes);
                    socket.getOutputStream().write(bytes);
                }
                int next = socket.getInputStream().read();
                equal(next >= 0, true);
                transport.tail().put((byte) next);
                transport.process();
            }
        }
    }

    private static void prefetchZero(String name) throws Exception {
        try (var jms = new Jms(PULLING)) {
            var queue = jms.queue(name);
            var first = jms.consumer(queue);
            equal(first.receiveNoWait(), null);
            equal(first.receive(20), null);
            jms.send(queue, "1", "2");
            expect(jms.consumer(queue), "1");
            equal(first.receiveNoWait().getBody(String.class), "2");
        }
    }

    /** The broker relies on the client to report which messages the application has seen. */
    private static void closedConnection(String name) throws Exception {
        int count = 0;
        for (int mode : List.of(Session.CLIENT_ACKNOWLEDGE, Session.SESSION_TRANSACTED, Session.AUTO_ACKNOWLEDGE)) {
            try (var jms = new Jms(qpid(AMQP_URL), mode, null)) {
                if (++count == 1) jms.send(jms.queue(name), "seen", "prefetched");
                var consumer = jms.consumer(jms.queue(name));
                equal(expect(consumer, "seen").getIntProperty("JMSXDeliveryCount"), count);
                if (count == 3) equal(expect(consumer, "prefetched").getJMSRedelivered(), false);
            }
        }
    }

    /** The client puts the broker's prefix before each name. */
    private static void rabbitAddresses(String name) throws Exception {
        try (var jms = new Jms(qpid(AMQP_URL))) {
            var path = jms.session.createQueue("/queues/" + name);
            refused(InvalidDestinationException.class, () -> jms.consumer(path));
            jms.send(jms.session.createQueue(name), "plain");
            jms.send(path, "path");
            expect(jms.consumer(path), "plain", "path");
            var subscriber = jms.consumer(jms.session.createTopic(name));
            jms.send(jms.session.createTopic("/exchanges/amq.topic/" + name), "published");
            expect(subscriber, "published");
        }
    }

    private static void tls(String name) throws Exception {
        var store = KeyStore.getInstance("JKS");
        store.load(null);
        try (var file = new FileInputStream(System.getenv("BROKER_CA"))) {
            store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(file));
        }
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        var context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        var factory = qpid(AMQP_URL.replace("amqp:", "amqps:"));
        factory.setSslContext(context);
        new ContentChecks(factory, factory).replies(name);
    }
}
