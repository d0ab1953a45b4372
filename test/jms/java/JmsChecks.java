package interop;

import static interop.Checks.*;
import static interop.Jms.*;
import static jakarta.jms.Session.*;

import jakarta.jms.*;

import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;

import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.command.ActiveMQMessage;

/** The behaviour that all JMS clients get. */
record JmsChecks(ConnectionFactory factory) {
    void add() {
        new ContentChecks(factory, factory).add();
        check("topics", this::topics);
        check("durable", this::durable);
        check("client-ids", this::clientIds);
        check("temporary", this::temporary);
        check("temporary-topics", this::temporaryTopics);
        check("delivery-selectors", this::deliverySelectors);
        check("transactions", this::transactions);
        check("redelivery", this::redelivery);
        check("dead-letters", this::deadLetters);
        check("declared-dead-letters", name -> givenUp(name, "ActiveMQ.DLQ", "declared.classic", "declared.quorum"));
        check("own-dead-letters", name -> {
            for (var queue : List.of("own.declared", "own.created")) givenUp(name, "DLQ." + queue, queue);
        });
        check("arrival-order", this::arrivalOrder);
        check("new-groups", this::newGroups);
        if (isOpenWire()) {
            check("failure-causes", this::failureCauses);
            check("endless-redelivery", this::endlessRedelivery);
        }
        check("priorities", this::priorities);
        check("groups", this::groups);
        check("deep-selectors", this::deepSelectors);
        check("browsers", this::browsers);
        check("virtual-topics", this::virtualTopics);
        check("restart", this::restart);
    }

    private void topics(String name) throws Exception {
        try (var jms = new Jms(factory); var other = new Jms(factory)) {
            var topic = jms.topic(name + ".a");
            jms.send(topic, "early");
            var word = jms.consumer(jms.topic(name + ".*"));
            var selected = jms.session.createConsumer(topic, "n > 1");
            var foreign = jms.session.createConsumer(topic, null, true);
            jms.send(jms.queue(name + ".a"), "queue");
            jms.send(jms.topic(name + ".a.b"), "deep");
            jms.send(topic, "own");
            other.producer.send(topic, other.text("other", "n", 2));
            equal(expect(word, "own", "other").getJMSDestination(), topic);
            expect(selected, "other");
            expect(foreign, "other");
            jms.drain(jms.queue(name + ".a"), "queue");
        }
    }

    private void durable(String name) throws Exception {
        try (var jms = new Jms(factory, AUTO_ACKNOWLEDGE, name)) {
            jms.session.createDurableSubscriber(jms.topic(name), "s").close();
            jms.send(jms.topic(name), "kept");
        }
        try (var jms = new Jms(factory, AUTO_ACKNOWLEDGE, name)) {
            var topic = jms.topic(name);
            try (var subscriber = jms.session.createDurableSubscriber(topic, "s")) {
                expect(subscriber, "kept");
                refused(JMSException.class, () -> jms.session.unsubscribe("s"));
            }
            jms.send(topic, "replaced");
            try (var subscriber = jms.session.createDurableSubscriber(topic, "s", "n IS NULL", false)) {
                jms.send(topic, "new");
                expect(subscriber, "new");
            }
            jms.session.unsubscribe("s");
            refused(InvalidDestinationException.class, () -> jms.session.unsubscribe("s"));
        }
    }

    private void clientIds(String name) throws Exception {
        try (var first = new Jms(factory, AUTO_ACKNOWLEDGE, name)) {
            refused(InvalidClientIDException.class, () -> new Jms(factory, AUTO_ACKNOWLEDGE, name));
            first.drain(first.queue(name));
        }
    }

    private void temporary(String name) throws Exception {
        try (var other = new Jms(factory)) {
            var owner = new Jms(factory);
            var request = owner.text("a");
            request.setJMSReplyTo(owner.session.createTemporaryQueue());
            owner.producer.send(owner.queue(name), request);
            var inbox = take(other.consumer(other.queue(name))).getJMSReplyTo();
            refused(JMSException.class, () -> other.consumer(inbox));
            owner.close();
            refused(InvalidDestinationException.class, () -> other.send(inbox, "late"));
        }
    }

    private void temporaryTopics(String name) throws Exception {
        try (var jms = new Jms(factory)) {
            var topic = jms.session.createTemporaryTopic();
            try (var consumer = jms.consumer(topic)) {
                refused(JMSException.class, topic::delete);
                jms.send(topic, "a");
                expect(consumer, "a");
            }
            topic.delete();
            refused(JMSException.class, () -> jms.consumer(topic));
        }
    }

    private void deliverySelectors(String name) throws Exception {
        try (var late = new Jms(factory)) {
            var queue = late.queue(name);
            var retries = late.session.createConsumer(queue, "JMSRedelivered = TRUE AND JMSXDeliveryCount > 1");
            late.send(queue, "a");
            try (var jms = new Jms(factory, CLIENT_ACKNOWLEDGE, null); var first = jms.session.createConsumer(queue, "JMSXDeliveryCount = 1")) {
                expect(first, "a");
            }
            equal(expect(retries, "a").getIntProperty("JMSXDeliveryCount"), 2);
        }
    }

    private void transactions(String name) throws Exception {
        try (var plain = new Jms(factory)) {
            var in = plain.queue(name + ".in");
            var out = plain.queue(name + ".out");
            var events = plain.consumer(plain.topic(name));
            plain.send(in, "1", "2");
            try (var jms = new Jms(factory, SESSION_TRANSACTED, null)) {
                var consumer = jms.consumer(in);
                for (var body : List.of("rolled back", "committed")) {
                    equal(expect(consumer, "1").getJMSRedelivered(), body.equals("committed"));
                    jms.send(out, body);
                    jms.send(jms.topic(name), body);
                    plain.drain(out);
                    if (body.equals("committed")) jms.session.commit();
                    else jms.session.rollback();
                }
                expect(consumer, "2");
                jms.send(out, "open");
            }
            expect(events, "committed");
            plain.drain(out, "committed");
            plain.drain(in, "2");
        }
    }

    private void redelivery(String name) throws Exception {
        for (int count = 1; count <= 3; count++) {
            try (var jms = new Jms(factory, CLIENT_ACKNOWLEDGE, null)) {
                if (count == 1) jms.send(jms.queue(name), "seen", "prefetched");
                try (var consumer = jms.consumer(jms.queue(name))) {
                    equal(expect(consumer, "seen").getIntProperty("JMSXDeliveryCount"), count);
                    if (count == 3) equal(expect(consumer, "prefetched").getJMSRedelivered(), false);
                }
            }
        }
    }

    private void deadLetters(String name) throws Exception {
        try (var plain = new Jms(factory); var jms = new Jms(factory, SESSION_TRANSACTED, null)) {
            var queue = plain.queue(name);
            var dead = plain.session.createConsumer(plain.queue("ActiveMQ.DLQ"), "origin = '" + name + "'");
            plain.producer.send(queue, plain.text("dropped", "origin", name), DeliveryMode.NON_PERSISTENT, 4, 50);
            plain.producer.send(queue, plain.text("expired", "origin", name), DeliveryMode.PERSISTENT, 4, 50);
            plain.producer.send(queue, plain.text("poison", "origin", name));
            Thread.sleep(200);
            var consumer = jms.consumer(queue);
            equal(expect(dead, "expired").getJMSExpiration(), 0L);
            // ActiveMQ's client gives up before the broker does
            for (int left = isOpenWire() ? 7 : 10; left > 0; left--) {
                expect(consumer, "poison");
                jms.session.rollback();
            }
            if (expect(dead, "poison") instanceof org.apache.activemq.command.Message own) equal(own.getOriginalDestination(), queue);
        }
    }

    private boolean isOpenWire() {
        return factory instanceof ActiveMQConnectionFactory;
    }

    /** Rolls a message of each queue back until the client or the broker gives up, and lets another one expire. */
    private void givenUp(String name, String deadLetterQueue, String... queues) throws Exception {
        try (var plain = new Jms(factory); var jms = new Jms(factory, SESSION_TRANSACTED, null)) {
            var dead = plain.session.createConsumer(plain.queue(deadLetterQueue), "origin = '" + name + "'");
            for (var queue : queues) {
                plain.producer.send(plain.queue(queue), plain.text(queue, "origin", name));
                var consumer = jms.consumer(jms.queue(queue));
                for (int left = isOpenWire() ? 7 : 10; left > 0; left--) {
                    expect(consumer, queue);
                    jms.session.rollback();
                }
                expect(dead, queue);
                consumer.close();
                plain.producer.send(plain.queue(queue), plain.text("expired", "origin", name), DeliveryMode.PERSISTENT, 4, 50);
                Thread.sleep(200);
                try (var late = plain.consumer(plain.queue(queue))) {
                    expect(dead, "expired");
                }
            }
        }
    }

    private void failureCauses(String name) throws Exception {
        try (var jms = new Jms(factory); var failing = new Jms(factory)) {
            var queue = jms.queue("Consumer.A.VirtualTopic." + name);
            failing.consumer(queue).setMessageListener(message -> {
                throw new IllegalArgumentException("no such customer");
            });
            jms.producer.send(jms.topic("VirtualTopic." + name), jms.text("a", "origin", name));
            var letter = take(jms.session.createConsumer(jms.queue("ActiveMQ.DLQ"), "origin = '" + name + "'"));
            equal(((ActiveMQMessage) letter).getOriginalDestination(), queue);
            var cause = letter.getStringProperty("dlqDeliveryFailureCause");
            equal(cause.replaceAll("(?s)Delivery.*maximumRedeliveries = 6.*cause:", ""), "java.lang.Throwable: java.lang.IllegalArgumentException: no such customer");
        }
    }

    private void endlessRedelivery(String name) throws Exception {
        var patient = openWire(OPENWIRE_URL);
        patient.getRedeliveryPolicy().setMaximumRedeliveries(-1);
        try (var jms = new Jms(patient)) {
            for (var queue : List.of(jms.queue(name), jms.queue("declared.quorum"))) {
                jms.send(queue, "a");
                for (int left = 25; left > 0; left--) {
                    var session = jms.connection.createSession(true, SESSION_TRANSACTED);
                    expect(session.createConsumer(queue), "a");
                    session.rollback();
                    session.close();
                }
                jms.drain(queue, "a");
            }
        }
    }

    private void arrivalOrder(String name) throws Exception {
        try (var jms = new Jms(factory, AUTO_ACKNOWLEDGE, name)) {
            jms.session.createDurableSubscriber(jms.topic(name), "s").close();
            for (var to : List.of(jms.queue(name), jms.queue("declared.quorum"), jms.topic(name)))
                for (var body : List.of("4", "9", "0", "5"))
                    jms.producer.send(to, jms.text(body, "JMSXGroupID", "order"), DeliveryMode.PERSISTENT, Integer.parseInt(body), 0);
            for (var queue : List.of(name, "declared.quorum")) expect(jms.consumer(jms.queue(queue)), "4", "9", "0", "5");
            expect(jms.session.createDurableSubscriber(jms.topic(name), "s"), "4", "9", "0", "5");
        }
    }

    private void newGroups(String name) throws Exception {
        try (var jms = new Jms(factory, SESSION_TRANSACTED, null); var one = new Jms(factory); var two = new Jms(factory)) {
            var arrivals = new LinkedBlockingQueue<Jms>();
            int group = 0, second = 0;
            for (var each : List.of(one, two)) {
                each.consumer(jms.queue(name)).setMessageListener(message -> arrivals.add(each));
                int count = each == one ? 3000 : 300;
                for (int left = count; left > 0; left--) jms.producer.send(jms.queue(name), jms.text("", "JMSXGroupID", "order-" + group++), DeliveryMode.NON_PERSISTENT, 4, 0);
                jms.session.commit();
                for (int left = count; left > 0; left--) if (next(arrivals) == two) second++;
            }
            equal(Math.min(second, 100), 100);
        }
    }

    private void priorities(String name) throws Exception {
        try (var jms = new Jms(factory)) {
            for (var body : List.of("0", "4a", "9", "4b", "5"))
                jms.producer.send(jms.queue(name), jms.text(body), DeliveryMode.PERSISTENT, body.charAt(0) - '0', 0);
            expect(jms.consumer(jms.queue(name)), "9", "5", "4a", "4b", "0");
        }
    }

    private void groups(String name) throws Exception {
        try (var jms = new Jms(factory); var one = new Jms(factory); var two = new Jms(factory)) {
            record Arrival(Jms at, Message message) {}
            var arrivals = new LinkedBlockingQueue<Arrival>();
            for (var each : List.of(one, two))
                each.consumer(jms.queue(name)).setMessageListener(message -> arrivals.add(new Arrival(each, message)));
            for (int n = 0; n < 70; n++) jms.producer.send(jms.queue(name), jms.text("", "JMSXGroupID", "g" + n % 7, "n", n / 7));
            var owners = new HashMap<String, Jms>();
            var counts = new HashMap<String, Integer>();
            for (int n = 0; n < 70; n++) {
                var arrival = next(arrivals);
                var group = arrival.message.getStringProperty("JMSXGroupID");
                equal(owners.computeIfAbsent(group, key -> arrival.at), arrival.at);
                equal(arrival.message.getIntProperty("n"), counts.merge(group, 1, Integer::sum) - 1);
            }
            equal(owners.values().stream().distinct().count(), 2L);
        }
    }

    private void deepSelectors(String name) throws Exception {
        try (var jms = new Jms(factory, SESSION_TRANSACTED, null)) {
            var queue = jms.queue(name);
            for (int n = 0; n < 3000; n++) jms.producer.send(queue, jms.text("" + n, "n", n, "label", "a_" + n), DeliveryMode.NON_PERSISTENT, 4, 0);
            jms.session.commit();
            expect(jms.session.createConsumer(queue, "n * 2 = 5998 OR label LIKE 'a!_15_0' ESCAPE '!' AND n < 1511 OR n = '7'"), "1500", "1510", "2999");
            refused(InvalidSelectorException.class, () -> jms.session.createConsumer(queue, "n ="));
            equal(expect(jms.consumer(queue), "0", "1").getJMSRedelivered(), false);
        }
    }

    private void browsers(String name) throws Exception {
        try (var jms = new Jms(factory)) {
            var queue = jms.queue(name);
            equal(jms.session.createBrowser(queue).getEnumeration().hasMoreElements(), false);
            for (int n = 0; n < 3; n++) jms.producer.send(queue, jms.text("" + n, "n", n));
            equal(Collections.list(jms.session.createBrowser(queue).getEnumeration()).size(), 3);
            equal(Collections.list(jms.session.createBrowser(queue, "n <> 1").getEnumeration()).size(), 2);
            equal(expect(jms.consumer(queue), "0", "1", "2").getJMSRedelivered(), false);
        }
        try (var jms = new Jms(factory, CLIENT_ACKNOWLEDGE, null)) {
            var queue = jms.queue(name + ".prefetched");
            jms.send(queue, "a", "b", "c");
            expect(jms.consumer(queue), "a");
            equal(Collections.list(jms.session.createBrowser(queue).getEnumeration()).size(), 3);
        }
    }

    private void virtualTopics(String name) throws Exception {
        try (var jms = new Jms(factory)) {
            var queues = List.of(jms.queue("Consumer.A.VirtualTopic.orders"), jms.queue("Consumer.B.VirtualTopic.orders"));
            for (var queue : queues) jms.consumer(queue).close();
            jms.send(jms.topic("VirtualTopic.orders"), "a");
            for (var queue : queues) jms.drain(queue, "a");
        }
    }

    private void restart(String name) throws Exception {
        var before = new Jms(factory, SESSION_TRANSACTED, name);
        before.session.createDurableSubscriber(before.topic(name), "s", "n IS NULL", false).close();
        before.send(before.topic(name), "event");
        before.send(before.queue(name), "consumed", "held");
        before.session.commit();
        var consumer = before.consumer(before.queue(name));
        expect(consumer, "consumed");
        before.session.commit();
        expect(consumer, "held");
        before.send(before.queue(name), "open");
        Control.kill();
        try (var jms = new Jms(factory, AUTO_ACKNOWLEDGE, name)) {
            jms.drain(jms.queue(name), "held");
            jms.producer.send(jms.topic(name), jms.text("filtered", "n", 1));
            jms.send(jms.topic(name), "later");
            expect(jms.session.createDurableSubscriber(jms.topic(name), "s", "n IS NULL", false), "event", "later");
        }
    }
}
