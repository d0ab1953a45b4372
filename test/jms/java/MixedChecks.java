package interop;

import static interop.Checks.*;
import static interop.Jms.*;

import jakarta.jms.*;

import java.util.concurrent.LinkedBlockingQueue;

import org.springframework.jms.connection.CachingConnectionFactory;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.jms.listener.DefaultMessageListenerContainer;
import org.springframework.jms.listener.SessionAwareMessageListener;

/** Messages between ActiveMQ's client and Qpid JMS, and Spring JMS on both. */
public final class MixedChecks {
    public static void main(String[] names) {
        var toAmqp = new ContentChecks(openWire(OPENWIRE_URL), qpid(AMQP_URL));
        var toOpenWire = new ContentChecks(toAmqp.to(), toAmqp.from());
        check("bodies-to-amqp", toAmqp::bodies);
        check("compressed-to-amqp", new ContentChecks(openWire(OPENWIRE_URL + "?jms.useCompression=true"), toAmqp.to())::bodies);
        check("headers-to-amqp", toAmqp::headers);
        check("requests-to-amqp", toAmqp::replies);
        check("bodies-to-openwire", toOpenWire::bodies);
        check("headers-to-openwire", toOpenWire::headers);
        check("requests-to-openwire", toOpenWire::replies);
        check("spring-openwire", name -> spring(name, toAmqp.from()));
        check("spring-amqp", name -> spring(name, toAmqp.to()));
        run(names);
    }

    /** A transacted listener fails once. Only the reply of its second attempt arrives. */
    private static void spring(String name, ConnectionFactory factory) throws Exception {
        var failures = new LinkedBlockingQueue<Throwable>();
        var container = new DefaultMessageListenerContainer();
        container.setConnectionFactory(factory);
        container.setDestinationName(name);
        container.setSessionTransacted(true);
        container.setConcurrency("2");
        container.setErrorHandler(failures::add);
        container.setMessageListener((SessionAwareMessageListener<Message>) (request, session) -> {
            var reply = session.createTextMessage("attempt " + request.getIntProperty("JMSXDeliveryCount"));
            session.createProducer(request.getJMSReplyTo()).send(reply);
            if (!request.getJMSRedelivered()) throw new RuntimeException("first");
        });
        container.afterPropertiesSet();
        container.start();
        for (var each : new ConnectionFactory[] {factory, new CachingConnectionFactory(factory)}) {
            var template = new JmsTemplate(each);
            template.setReceiveTimeout(WAIT_MS);
            equal(((TextMessage) template.sendAndReceive(name, Session::createMessage)).getText(), "attempt 2");
            equal(next(failures).getMessage(), "first");
            for (int n = 0; n < 12; n++) template.convertAndSend(name + ".plain", "" + n);
            for (int n = 0; n < 12; n++) equal(template.receiveAndConvert(name + ".plain"), "" + n);
        }
        container.stop();
    }
}
