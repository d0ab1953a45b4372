package interop;

import static interop.GrpcClients.text;

import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/** Runs the checks that the arguments name, all at once, through RocketMQ's proxy. */
public final class GrpcChecks {
    private static final int CHECK_SECONDS_MAX = 180;
    private static final Duration INVISIBLE = Duration.ofMinutes(5);

    private interface Body {
        void run(GrpcClients clients) throws Exception;
    }

    private static final Map<String, Body> CHECKS =
            Map.of(
                    "grpc-normal", GrpcChecks::normal,
                    "grpc-invisible", GrpcChecks::invisible,
                    "grpc-push", GrpcChecks::push,
                    "grpc-fifo", GrpcChecks::fifo,
                    "grpc-delay", GrpcChecks::delay,
                    "grpc-transaction", GrpcChecks::transaction,
                    "grpc-refused", GrpcChecks::refused);

    public static void main(String[] names) throws Exception {
        Control.plan(List.of(names));
        var threads = Executors.newCachedThreadPool();
        for (var name : names) threads.execute(() -> run(name));
        threads.shutdown();
        threads.awaitTermination(CHECK_SECONDS_MAX, TimeUnit.SECONDS);
        // the runner reports checks without a result. Closing a client would wait for its long polls
        Runtime.getRuntime().halt(0);
    }

    private static void run(String name) {
        long start = System.currentTimeMillis();
        var accessKey = System.getProperty("interop.accessKey");
        try {
            CHECKS.get(name).run(new GrpcClients(name, accessKey, System.getProperty("interop.secretKey")));
            Control.ok(name, System.currentTimeMillis() - start);
        } catch (Throwable reason) {
            reason.printStackTrace();
            Control.notOk(name, reason);
        }
    }

    private static void normal(GrpcClients clients) throws Exception {
        var producer = clients.producer().build();
        producer.send(clients.message("other tag").setTag("b").build());
        var wanted = clients.message("wanted").setTag("a").setKeys("k").addProperty("colour", "grün");
        var id = producer.sendAsync(wanted.build()).get().getMessageId();
        var consumer = clients.simpleConsumer("a");
        var message = receive(consumer, 1).get(0);
        equal(List.of("wanted", id), List.of(text(message), message.getMessageId()));
        equal(List.of("k"), List.copyOf(message.getKeys()));
        equal("grün", message.getProperties().get("colour"));
        consumer.ack(message);
    }

    private static void invisible(GrpcClients clients) throws Exception {
        clients.producer().build().send(clients.message("twice").build());
        var consumer = clients.simpleConsumer("*");
        consumer.changeInvisibleDuration(receive(consumer, 1).get(0), Duration.ofSeconds(1));
        var again = receive(consumer, 1).get(0);
        equal("twice 2", text(again) + " " + again.getDeliveryAttempt());
        consumer.ack(again);
    }

    /** The group allows one retry. */
    private static void push(GrpcClients clients) throws Exception {
        var seen = new LinkedBlockingQueue<String>();
        var producer = clients.producer().build();
        for (var text : List.of("good", "bad")) producer.send(clients.message(text).build());
        clients.push(
                message -> {
                    seen.add(text(message) + " " + message.getDeliveryAttempt());
                    return text(message).equals("good") ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE;
                });
        equal(List.of("bad 1", "bad 2", "good 1"), take(seen, 3).stream().sorted().toList());
    }

    /** The message that fails once holds back those after it. */
    private static void fifo(GrpcClients clients) throws Exception {
        var seen = new LinkedBlockingQueue<String>();
        var producer = clients.producer().build();
        var texts = IntStream.range(0, 40).mapToObj(Integer::toString).toList();
        for (var text : texts) producer.send(clients.message(text).setMessageGroup("order").build());
        clients.push(
                message -> {
                    if (text(message).equals("3") && message.getDeliveryAttempt() == 1)
                        return ConsumeResult.FAILURE;
                    seen.add(text(message));
                    return ConsumeResult.SUCCESS;
                });
        equal(texts, take(seen, texts.size()));
    }

    private static void delay(GrpcClients clients) throws Exception {
        var producer = clients.producer().build();
        var consumer = clients.simpleConsumer("*");
        var far = clients.message("recalled").setDeliveryTimestamp(System.currentTimeMillis() + 600_000);
        var receipt = producer.send(far.build());
        equal(receipt.getMessageId(), producer.recallMessage(clients.name(), receipt.getRecallHandle()).getMessageId());
        long dueMs = (System.currentTimeMillis() / 1000 + 4) * 1000;
        producer.send(clients.message("due").setDeliveryTimestamp(dueMs).build());
        var message = receive(consumer, 1).get(0);
        equal(List.of("due", dueMs), List.of(text(message), message.getDeliveryTimestamp().orElseThrow()));
        // the timers of RocketMQ have a precision of a second
        equal("in time", System.currentTimeMillis() >= dueMs - 1000 ? "in time" : "early");
    }

    private static void transaction(GrpcClients clients) throws Exception {
        var producer =
                clients.producer()
                        .setTransactionChecker(
                                message ->
                                        text(message).equals("checked")
                                                ? TransactionResolution.COMMIT
                                                : TransactionResolution.UNKNOWN)
                        .build();
        for (var text : List.of("rolled back", "committed", "checked")) {
            var transaction = producer.beginTransaction();
            producer.send(clients.message(text).build(), transaction);
            if (text.equals("rolled back")) transaction.rollback();
            if (text.equals("committed")) transaction.commit();
        }
        var received = receive(clients.simpleConsumer("*"), 2);
        equal(List.of("checked", "committed"), received.stream().map(GrpcClients::text).sorted().toList());
    }

    /** The user has no permission for the topic of this check. */
    private static void refused(GrpcClients clients) {
        refusedWith("no permission", clients);
        refusedWith("check signature failed", new GrpcClients("grpc-normal", clients.accessKey(), "wrong"));
    }

    private static void refusedWith(String expected, GrpcClients clients) {
        var reasons = new StringBuilder();
        try {
            clients.producer().build().send(clients.message("refused").build());
        } catch (ClientException | IllegalStateException refusal) {
            for (Throwable each = refusal; each != null; each = each.getCause()) reasons.append(each);
        }
        if (!reasons.toString().contains(expected)) equal(expected, reasons);
    }

    private static List<MessageView> receive(SimpleConsumer consumer, int count) throws ClientException {
        var messages = new ArrayList<MessageView>();
        while (messages.size() < count) messages.addAll(consumer.receive(16, INVISIBLE));
        equal(count, messages.size());
        return messages;
    }

    private static List<String> take(BlockingQueue<String> seen, int count) throws InterruptedException {
        var taken = new ArrayList<String>();
        while (taken.size() < count) taken.add(seen.take());
        return taken;
    }

    private static void equal(Object expected, Object actual) {
        if (!Objects.equals(expected, actual))
            throw new AssertionError("expected " + expected + ", got " + actual);
    }

    private GrpcChecks() {}
}
