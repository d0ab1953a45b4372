package interop;

import static interop.Checks.*;
import static interop.Jms.*;

import jakarta.jms.*;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;

/** Kills the broker or the leader under the load of clients with failover. */
public final class KillChecks {
    private static final ConnectionFactory OPENWIRE = openWire("failover:(" + System.getenv("OPENWIRE_URLS") + ")?maxReconnectDelay=200");
    private static final ConnectionFactory AMQP = qpid("failover:(" + System.getenv("AMQP_URLS") + ")?failover.maxReconnectDelay=200");
    private static final int KILLS = Integer.parseInt(System.getenv("KILLS"));
    private static final Set<String> COMMITTED = ConcurrentHashMap.newKeySet();
    private static volatile boolean isRunning = true;

    private record Load(AtomicInteger steps, Future<?> end) {}

    private interface Step {
        void run(int number) throws JMSException;
    }

    public static void main(String[] names) {
        limitMs += KILLS * WAIT_MS;
        check("failover", KillChecks::failover);
        run(names);
    }

    private static void failover(String name) throws Exception {
        var plain = new Jms(OPENWIRE);
        var sends = repeat(plain, number -> plain.send(plain.queue("plain"), "" + number));
        var loads = List.of(sends, pairs(OPENWIRE, "o"), pairs(AMQP, "a"), moves(OPENWIRE), moves(AMQP));
        for (int kill = 0; kill <= KILLS; kill++) {
            if (kill > 0) Control.kill();
            for (var load : loads)
                for (int wanted = load.steps.get() + 5; load.steps.get() < wanted; Thread.sleep(10))
                    if (load.end.isDone()) load.end.get();
        }
        isRunning = false;
        for (var load : loads) load.end.get();
        var left = bodiesIn("left").stream().sorted().toList();
        equal(bodiesIn("plain"), IntStream.range(0, sends.steps.get()).mapToObj(String::valueOf).toList());
        equal(bodiesIn("right", "moved", "ActiveMQ.DLQ").stream().sorted().toList(), left);
        equal(Set.copyOf(left).size(), left.size());
        equal(Set.copyOf(left).containsAll(COMMITTED), true);
        System.err.println(KILLS + " kills, " + sends.steps + " sends, " + COMMITTED.size() + " committed pairs");
    }

    /** Each transaction sends one body to two queues. */
    private static Load pairs(ConnectionFactory factory, String prefix) throws JMSException {
        var jms = new Jms(factory, Session.SESSION_TRANSACTED, null);
        return repeat(jms, number -> {
            for (var queue : List.of("left", "right")) jms.send(jms.queue(queue), prefix + number);
            jms.session.commit();
            COMMITTED.add(prefix + number);
        });
    }

    /** Each transaction moves a message to another queue. */
    private static Load moves(ConnectionFactory factory) throws JMSException {
        var jms = new Jms(factory, Session.SESSION_TRANSACTED, null);
        var consumer = jms.consumer(jms.queue("right"));
        return repeat(jms, number -> {
            Message message = null;
            while (message == null && isRunning) message = consumer.receive(200);
            if (message != null) jms.send(jms.queue("moved"), ((TextMessage) message).getText());
            jms.session.commit();
        });
    }

    /** A transaction may fail, and a send outside one may not. */
    private static Load repeat(Jms jms, Step step) {
        var steps = new AtomicInteger();
        return new Load(steps, Executors.newSingleThreadExecutor().submit(() -> {
            for (int number = 0; isRunning; number++) {
                try {
                    step.run(number);
                    steps.incrementAndGet();
                } catch (JMSException error) {
                    if (!jms.session.getTransacted()) throw error;
                    jms.session.rollback();
                }
                Thread.sleep(5);
            }
            jms.close();
            return null;
        }));
    }

    /** Uses Qpid JMS, because ActiveMQ's client hides duplicates. */
    private static List<String> bodiesIn(String... queues) throws JMSException {
        var bodies = new ArrayList<String>();
        try (var jms = new Jms(AMQP)) {
            for (var name : queues) {
                jms.send(jms.queue(name), "end");
                var consumer = jms.consumer(jms.queue(name));
                for (String body; !(body = ((TextMessage) take(consumer)).getText()).equals("end"); ) bodies.add(body);
            }
        }
        return bodies;
    }
}
