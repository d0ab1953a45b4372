package interop;

import static interop.GrpcClients.BACKOFF_MS;
import static interop.GrpcClients.receive;
import static interop.GrpcClients.text;
import static interop.GrpcClients.texts;
import static interop.GrpcSendChecks.numbered;

import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.FilterExpressionType;
import org.apache.rocketmq.client.apis.consumer.MessageListener;
import org.apache.rocketmq.client.apis.message.MessageView;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;

/** Push and simple consumers: filters, order, retries, dead letters and receipts. */
final class GrpcConsumeChecks {
    /**
     * Longer than `defaultInvisibleTimeMills` of the suite and the time to deliver a message again.
     */
    private static final int SLOW_HANDLER_MS = 16_000;

    static List<Check> all() {
        return List.of(
                Check.together("renewal", GrpcConsumeChecks::renewal),
                Check.together("push-retry", GrpcConsumeChecks::pushRetry),
                Check.together("simple-dead-letter", GrpcConsumeChecks::simpleDeadLetter),
                Check.together("invisible", GrpcConsumeChecks::invisible),
                Check.together("retry-owners", GrpcConsumeChecks::retryOwners),
                Check.together("fifo", GrpcConsumeChecks::fifo),
                Check.together("fifo-dead-letter", GrpcConsumeChecks::fifoDeadLetter),
                Check.together("fifo-simple", GrpcConsumeChecks::fifoSimple),
                Check.together("push-groups", GrpcConsumeChecks::pushGroups),
                Check.together("long-poll", GrpcConsumeChecks::longPoll),
                Check.together("tags", GrpcConsumeChecks::tags),
                Check.together("sql", GrpcConsumeChecks::sql));
    }

    /** Two members share the messages of their group, and another group gets all. */
    private static void pushGroups(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var shared = new GrpcSeen();
        var other = new GrpcSeen();
        clients.push(shared::accept);
        clients.push(shared::accept);
        clients.withGroup("other").push(other::accept);
        var producer = clients.producer();
        var texts = numbered("m", 40);
        for (var text : texts) producer.send(clients.message(text).build());
        for (var seen : List.of(shared, other))
            Expect.equal("bodies", texts, seen.await(texts.size()).stream().sorted().toList());
        Expect.eventually("lag", 0L, () -> Admins.lag(clients.group(), clients.topic()));
    }

    /** A poll without messages ends after its time. One that waits gets the next message. */
    private static void longPoll(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var consumer = clients.simpleConsumer();
        var producer = clients.producer();
        long startMs = System.currentTimeMillis();
        Expect.equal("messages", List.of(), consumer.receive(1, GrpcClients.INVISIBLE));
        Expect.between(
                "time of the empty poll",
                4000,
                Long.MAX_VALUE,
                System.currentTimeMillis() - startMs);
        var waiting = consumer.receiveAsync(1, GrpcClients.INVISIBLE);
        producer.send(clients.message("awaited").build());
        // on a slow machine the poll can end before the send
        var messages = waiting.get().isEmpty() ? receive(consumer, 1) : waiting.get();
        Expect.equal("bodies", List.of("awaited"), texts(messages));
    }

    /** AaAa and BBBB have the same hash. The filtered message does not hold back the offset. */
    private static void tags(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var producer = clients.producer();
        producer.send(clients.message("none").build());
        for (var tag : List.of("BBBB", "x", "BBBB", "AaAa", "y"))
            producer.send(clients.message(tag).setTag(tag).build());
        var consumer = clients.simpleConsumer(new FilterExpression("AaAa || y"));
        var messages = receive(consumer, 2);
        Expect.equal("bodies", List.of("AaAa", "y"), texts(messages));
        for (var message : messages) consumer.ack(message);
        Expect.equal(
                "further messages", List.of(), texts(consumer.receive(32, GrpcClients.INVISIBLE)));
    }

    private static void sql(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var producer = clients.producer();
        for (int price = 0; price < 10; price++) {
            var message = clients.message("m" + price).setTag(price % 2 == 0 ? "even" : "odd");
            producer.send(message.addProperty("price", String.valueOf(price)).build());
        }
        var filter = new FilterExpression("price > 4 AND TAGS = 'odd'", FilterExpressionType.SQL92);
        var expected = List.of("m5", "m7", "m9");
        Expect.equal(
                "simple consumer", expected, texts(receive(clients.simpleConsumer(filter), 3)));
        var seen = new GrpcSeen();
        clients.withGroup("push").push(filter, seen::accept);
        Expect.equal("push consumer", expected, seen.await(3).stream().sorted().toList());
    }

    /**
     * A shorter time brings the message back. After a longer one it is acknowledged with the new
     * receipt.
     */
    private static void invisible(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var id = clients.producer().send(clients.message("twice").build()).getMessageId();
        var consumer = clients.simpleConsumer();
        consumer.changeInvisibleDuration(receive(consumer, 1).get(0), Duration.ofSeconds(1));
        var again = receive(consumer, 1).get(0);
        Expect.equal(
                "second delivery",
                List.of("twice", 2, id, clients.topic()),
                List.of(
                        text(again),
                        again.getDeliveryAttempt(),
                        again.getMessageId(),
                        again.getTopic()));
        consumer.changeInvisibleDuration(again, Duration.ofMinutes(10));
        consumer.ack(again);
    }

    /** Group g with topic vip_t and group g_vip with topic t derive the same retry topic. */
    private static void retryOwners(Context context) throws Exception {
        var names = GrpcClients.named(context, "t", "g");
        var teams =
                List.of(
                        names.withNames("vip_" + names.topic(), names.group()),
                        names.withNames(names.topic(), names.group() + "_vip"));
        // The second team finds the retries of the first one, and moves to a retry topic of its own.
        for (var team : teams) {
            team.producer().send(team.message(team.group()).build());
            var consumer = team.simpleConsumer();
            for (int attempt = 1; attempt <= 3; attempt++) {
                var message = receive(consumer, 1).get(0);
                Expect.equal(
                        "delivery",
                        List.of(team.group(), team.topic(), attempt),
                        List.of(text(message), message.getTopic(), message.getDeliveryAttempt()));
                if (attempt < 3) consumer.changeInvisibleDuration(message, Duration.ofSeconds(1));
                else consumer.ack(message);
            }
        }
        var moved = teams.get(1);
        var retryTopic = "%RETRY%" + moved.group() + "+" + moved.topic();
        Expect.eventually("settled retries", 2L, () -> Raw.offset(moved.group(), retryTopic));
    }

    /** The server keeps a message invisible while its handler runs. */
    private static void renewal(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        clients.producer().send(clients.message("slow").build());
        var seen = new GrpcSeen();
        var mayEnd = new CompletableFuture<ConsumeResult>();
        clients.push(
                message -> {
                    seen.accept(message);
                    return mayEnd.join();
                });
        seen.await(1);
        Thread.sleep(SLOW_HANDLER_MS);
        mayEnd.complete(ConsumeResult.SUCCESS);
        Expect.equal("deliveries", List.of("slow"), seen.list());
    }

    /** A failed message returns after the pauses of its group, and then becomes a dead letter. */
    private static void pushRetry(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        var producer = clients.producer();
        for (var text : List.of("good", "bad")) producer.send(clients.message(text).build());
        var seen = new GrpcSeen();
        var failedAtMs = new CopyOnWriteArrayList<Long>();
        clients.push(
                message -> {
                    seen.add(attempt(message));
                    if (text(message).equals("good")) return ConsumeResult.SUCCESS;
                    failedAtMs.add(System.currentTimeMillis());
                    return ConsumeResult.FAILURE;
                });
        expectDeadLetter(clients, "bad");
        Expect.equal(
                "deliveries",
                List.of("bad 1", "bad 2", "bad 3", "good 1"),
                seen.list().stream().sorted().toList());
        expectBackoff(failedAtMs);
    }

    private static void simpleDeadLetter(Context context) throws Exception {
        var clients = GrpcClients.of(context, "NORMAL");
        clients.producer().send(clients.message("bad").build());
        var consumer = clients.simpleConsumer();
        for (int attempt = 1; attempt <= BACKOFF_MS.size() + 1; attempt++) {
            var message = receive(consumer, 1).get(0);
            Expect.equal("delivery", "bad " + attempt, attempt(message));
            consumer.changeInvisibleDuration(message, Duration.ofSeconds(1));
        }
        // RocketMQ's proxy moves the message when it would deliver it once more
        var further = new GrpcSeen();
        clients.push(further::accept);
        expectDeadLetter(clients, "bad");
        Expect.equal("further deliveries", List.of(), further.list());
    }

    /**
     * Two members get the messages of each message group in order, although one message fails once.
     */
    private static void fifo(Context context) throws Exception {
        var clients = GrpcClients.of(context, "FIFO");
        var seen = new GrpcSeen();
        MessageListener listener =
                message -> {
                    if (attempt(message).equals("a0003 1")) return ConsumeResult.FAILURE;
                    seen.add(message.getMessageGroup().orElse("none") + " " + text(message));
                    return ConsumeResult.SUCCESS;
                };
        clients.push(listener);
        clients.push(listener);
        var producer = clients.producer();
        var orders = List.of("a", "b", "c");
        for (var number : numbered("", 15))
            for (var order : orders)
                producer.send(clients.message(order + number).setMessageGroup(order).build());
        var all = seen.await(45);
        for (var order : orders)
            Expect.equal(
                    "messages of " + order,
                    numbered(order + " " + order, 15),
                    all.stream().filter(each -> each.startsWith(order)).toList());
    }

    /**
     * The client repeats the message itself, and forwards it after the last attempt. The next one
     * follows.
     */
    private static void fifoDeadLetter(Context context) throws Exception {
        var clients = GrpcClients.of(context, "FIFO");
        var producer = clients.producer();
        for (var text : List.of("bad", "next"))
            producer.send(clients.message(text).setMessageGroup("order").build());
        var seen = new GrpcSeen();
        var failedAtMs = new CopyOnWriteArrayList<Long>();
        clients.push(
                message -> {
                    seen.add(attempt(message));
                    if (text(message).equals("next")) return ConsumeResult.SUCCESS;
                    failedAtMs.add(System.currentTimeMillis());
                    return ConsumeResult.FAILURE;
                });
        Expect.equal("deliveries", List.of("bad 1", "bad 2", "bad 3", "next 1"), seen.await(4));
        expectBackoff(failedAtMs);
        expectDeadLetter(clients, "bad");
    }

    /** A message without an acknowledgement holds back those after it. */
    private static void fifoSimple(Context context) throws Exception {
        var clients = GrpcClients.of(context, "FIFO");
        var producer = clients.producer();
        var consumer = clients.simpleConsumer();
        producer.send(clients.message("first").setMessageGroup("order").build());
        var first = receive(consumer, 1).get(0);
        Expect.equal("message group", Optional.of("order"), first.getMessageGroup());
        producer.send(clients.message("second").setMessageGroup("order").build());
        Expect.equal("held back", List.of(), texts(consumer.receive(32, GrpcClients.INVISIBLE)));
        consumer.ack(first);
        Expect.equal("after the acknowledgement", List.of("second"), texts(receive(consumer, 1)));
    }

    private static void expectBackoff(List<Long> failedAtMs) {
        for (int at = 0; at < BACKOFF_MS.size(); at++) {
            // the timers of RocketMQ have a precision of a second
            long pauseMs = failedAtMs.get(at + 1) - failedAtMs.get(at);
            Expect.between("pause " + (at + 1), BACKOFF_MS.get(at) - 1000, Long.MAX_VALUE, pauseMs);
        }
    }

    /** Reads the dead letters of the group with a gRPC consumer. */
    private static void expectDeadLetter(GrpcClients clients, String text) throws Exception {
        var topic = "%DLQ%" + clients.group();
        Expect.eventually("dead letters", 1L, () -> Admins.stored(topic));
        var reader =
                new GrpcClients(
                        clients.context(), topic, "", clients.accessKey(), clients.secretKey());
        Expect.equal(
                "dead letters",
                List.of(text),
                texts(receive(reader.withGroup("dead").simpleConsumer(), 1)));
    }

    private static String attempt(MessageView message) {
        return text(message) + " " + message.getDeliveryAttempt();
    }

    private GrpcConsumeChecks() {}
}
