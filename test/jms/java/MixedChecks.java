package interop;

import static interop.Checks.*;
import static interop.Jms.*;

import jakarta.jms.*;

import java.util.Objects;
import java.util.concurrent.LinkedBlockingQueue;

import org.springframework.jms.connection.CachingConnectionFactory;
import org.springframework.jms.core.JmsTemplate;
import org.springframework.jms.listener.DefaultMessageListenerContainer;
import org.springframework.jms.listener.SessionAwareMessageListener;

/** Messages between ActiveMQ's client and Qpid JMS, and Spring JMS on both. */
public final class MixedChecks {
    private static final String JOB = "scheduledJobId";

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
        check("scheduler-openwire", name -> scheduler(name, toAmqp.from()));
        check("scheduler-amqp", name -> scheduler(name, toAmqp.to()));
        run(names);
    }

    /** Lists two scheduled messages, and cancels the earlier one. */
    private static void scheduler(String name, ConnectionFactory factory) throws Exception {
        try (var jms = new Jms(factory)) {
            var queue = jms.queue(name);
            var scheduler = jms.topic("ActiveMQ.Scheduler.Management");
            var inbox = jms.session.createTemporaryQueue();
            var list = jms.session.createConsumer(inbox, "owner = '" + name + "'");
            jms.producer.send(queue, jms.text("cancelled", "AMQ_SCHEDULED_DELAY", 6000L, "owner", name));
            jms.producer.send(queue, jms.text("kept", "AMQ_SCHEDULED_DELAY", 6600L, "owner", name));
            var browse = jms.text("", "AMQ_SCHEDULER_ACTION", "BROWSE", "ACTION_START_TIME", "0", "ACTION_END_TIME", Long.MAX_VALUE);
            browse.setJMSReplyTo(inbox);
            jms.producer.send(scheduler, browse);
            var first = expect(list, "cancelled");
            equal(first.getLongProperty("AMQ_SCHEDULED_DELAY"), 6000L);
            jms.session.createProducer(scheduler).send(jms.text("", "AMQ_SCHEDULER_ACTION", "REMOVE", JOB, first.getStringProperty(JOB)));
            var id = Objects.requireNonNull(expect(list, "kept").getStringProperty(JOB));
            equal(expect(jms.consumer(queue), "kept").getStringProperty(JOB), id);
        }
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
