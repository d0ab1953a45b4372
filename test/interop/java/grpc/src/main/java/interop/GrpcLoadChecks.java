package interop;

import org.apache.rocketmq.client.apis.producer.Producer;

import java.util.List;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;

/** Clients keep sending and consuming while servers end. Each acknowledged message must arrive. */
final class GrpcLoadChecks {
    private static final int STEP_COUNT = 200;

    static List<Check> all() {
        return List.of(Check.alone("restart-and-kill", GrpcLoadChecks::restartAndKill));
    }

    private static void restartAndKill(Context context) throws Exception {
        survive(GrpcClients.of(context, "NORMAL"), Control::restart, Control::kill);
    }

    /** Causes each fault in turn, with acknowledged sends before and after it. */
    static void survive(GrpcClients clients, Expect.Action... faults) throws Exception {
        var seen = new GrpcSeen();
        clients.push(seen::accept);
        var producer = clients.producer();
        var acknowledged = new ConcurrentLinkedQueue<String>();
        var senders =
                List.of("a", "b").stream()
                        .map(
                                stem ->
                                        new Thread(
                                                () ->
                                                        keepSending(
                                                                clients,
                                                                producer,
                                                                stem,
                                                                acknowledged)))
                        .toList();
        senders.forEach(Thread::start);
        try {
            awaitMore(acknowledged);
            seen.await(1);
            for (var fault : faults) {
                fault.run();
                awaitMore(acknowledged);
            }
        } finally {
            senders.forEach(Thread::interrupt);
        }
        for (var sender : senders) sender.join();
        seen.awaitAll(acknowledged);
        System.out.println(
                acknowledged.size() + " acknowledged, " + seen.list().size() + " deliveries");
    }

    private static void awaitMore(Queue<String> acknowledged) throws InterruptedException {
        int goal = acknowledged.size() + STEP_COUNT;
        Expect.eventually("acknowledged sends", goal, () -> Math.min(goal, acknowledged.size()));
    }

    /** Ends when its thread is interrupted. */
    private static void keepSending(
            GrpcClients clients, Producer producer, String stem, Queue<String> acknowledged) {
        try {
            for (int number = 0; ; number++) {
                try {
                    producer.sendAsync(clients.message(stem + number).build()).get();
                    acknowledged.add(stem + number);
                    Thread.sleep(2);
                } catch (ExecutionException failure) {
                    System.out.println(
                            "send of " + stem + number + " failed: " + failure.getCause());
                    Thread.sleep(100);
                }
            }
        } catch (InterruptedException end) {
            Thread.currentThread().interrupt();
        }
    }

    private GrpcLoadChecks() {}
}
