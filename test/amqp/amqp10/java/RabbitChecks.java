package interop;

import static interop.Checks.*;

import com.rabbitmq.client.amqp.*;
import com.rabbitmq.client.amqp.AmqpException.*;
import com.rabbitmq.client.amqp.Management.*;
import com.rabbitmq.client.amqp.Publisher.Status;
import com.rabbitmq.client.amqp.impl.AmqpEnvironmentBuilder;

import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;

/** Checks of RabbitMQ's Java client of AMQP 1.0. Arguments: the names of checks. Default: all. */
public final class RabbitChecks {
    private static final Environment ENVIRONMENT = new AmqpEnvironmentBuilder().build();
    private static final Connection CONNECTION = connect(URL);
    private static final Management MANAGEMENT = CONNECTION.management();
    private static final Publisher ANY = CONNECTION.publisherBuilder().build();

    private record Got(Consumer.Context context, Message message) {
        String text() {
            return new String(message.body());
        }
    }

    public static void main(String[] names) {
        check("queues", RabbitChecks::queues);
        check("exclusive-queues", RabbitChecks::exclusiveQueues);
        check("bindings", RabbitChecks::bindings);
        check("binding-arguments", RabbitChecks::bindingArguments);
        check("missing", RabbitChecks::missing);
        check("deleted", RabbitChecks::deleted);
        check("full-queue", RabbitChecks::fullQueue);
        check("settlements", RabbitChecks::settlements);
        check("annotations", RabbitChecks::annotations);
        check("priorities", RabbitChecks::priorities);
        check("request-reply", RabbitChecks::requestReply);
        run(names);
    }

    private static void queues(String given) throws Exception {
        var name = given + " /ä?+%";
        MANAGEMENT.queue(name).type(QueueType.QUORUM).maxLength(50).declare();
        for (int at = 0; at < 3; at++) equal(send(message("x").toAddress().queue(name).message()), Status.ACCEPTED);
        var info = MANAGEMENT.queue(name).type(QueueType.QUORUM).maxLength(50).declare();
        equal(List.of(info.name(), info.type(), info.durable(), info.exclusive(), info.messageCount(), info.consumerCount()),
                List.of(name, QueueType.QUORUM, true, false, 3L, 0));
        equal(info.arguments().get("x-max-length"), 50L);
        equal(info.members(), List.of(info.leader()));
        refused("409", () -> MANAGEMENT.queue(name).type(QueueType.QUORUM).maxLength(51).declare());
        refused("403", () -> MANAGEMENT.queue("amq.own").declare());
        equal(MANAGEMENT.queuePurge(name).messageCount(), 3L);
        equal(MANAGEMENT.queueInfo(name).messageCount(), 0L);
        MANAGEMENT.queueDelete(name);
        MANAGEMENT.queueDelete(name);
        thrown(AmqpEntityDoesNotExistException.class, () -> MANAGEMENT.queueInfo(name));
        thrown(AmqpEntityDoesNotExistException.class, () -> MANAGEMENT.queuePurge(name));
        equal(MANAGEMENT.queue(given).type(QueueType.STREAM).declare().type(), QueueType.STREAM);
    }

    private static void exclusiveQueues(String unused) throws Exception {
        String name;
        try (var owner = connect(URL)) {
            name = owner.management().queue().exclusive(true).declare().name();
            equal(MANAGEMENT.queueInfo(name).exclusive(), true);
            refused("400", () -> MANAGEMENT.queuePurge(name));
            thrown(AmqpException.class, () -> consume(name));
        }
        thrown(AmqpEntityDoesNotExistException.class, () -> {
            for (;;) MANAGEMENT.queueInfo(name);
        });
    }

    private static void bindings(String name) throws Exception {
        var key = "a b;c=d&e+/";
        MANAGEMENT.queue(name).declare();
        MANAGEMENT.exchange(name).type(ExchangeType.TOPIC).declare();
        refused("409", () -> { MANAGEMENT.exchange(name).type(ExchangeType.FANOUT).declare(); return null; });
        var publisher = CONNECTION.publisherBuilder().exchange("amq.direct").key(key).build();
        equal(send(publisher, message("early")), Status.RELEASED);
        MANAGEMENT.binding().sourceExchange("amq.direct").destinationExchange(name).key(key).bind();
        MANAGEMENT.binding().sourceExchange(name).destinationQueue(name).key("#").bind();
        equal(send(publisher, message("routed")), Status.ACCEPTED);
        MANAGEMENT.unbind().sourceExchange("amq.direct").destinationExchange(name).key(key).unbind();
        equal(send(publisher, message("late")), Status.RELEASED);
        MANAGEMENT.unbind().sourceExchange(name).destinationQueue(name).key("#").unbind();
        equal(send(message("late").toAddress().exchange(name).key(key).message()), Status.RELEASED);
        equal(send(message("nobody").toAddress().exchange("amq.topic").key(name).message()), Status.RELEASED);
        equal(MANAGEMENT.queueInfo(name).messageCount(), 1L);
        MANAGEMENT.exchangeDelete(name);
        thrown(AmqpException.class, () -> { MANAGEMENT.binding().sourceExchange(name).destinationQueue(name).bind(); return null; });
    }

    private static void bindingArguments(String name) throws Exception {
        MANAGEMENT.queue(name).declare();
        var publisher = CONNECTION.publisherBuilder().exchange("amq.headers").build();
        for (Object value : List.of("one", 2, 3L))
            MANAGEMENT.binding().sourceExchange("amq.headers").destinationQueue(name).key("k y").argument("n", value).bind();
        for (Object value : List.of("one", 2, 3L)) {
            var message = value instanceof Number n ? message("x").property("n", n.longValue()) : message("x").property("n", "one");
            equal(send(publisher, message), Status.ACCEPTED);
            MANAGEMENT.unbind().sourceExchange("amq.headers").destinationQueue(name).key("k y").argument("n", value).unbind();
            equal(send(publisher, message), Status.RELEASED);
        }
    }

    private static void missing(String name) throws Exception {
        thrown(AmqpEntityDoesNotExistException.class, () -> CONNECTION.publisherBuilder().queue(name).build());
        thrown(AmqpEntityDoesNotExistException.class, () -> CONNECTION.publisherBuilder().exchange(name).build());
        thrown(AmqpEntityDoesNotExistException.class, () -> consume(name));
        equal(send(message("x").toAddress().queue(name).message()), Status.RELEASED);
        equal(send(message("x").toAddress().exchange(name).message()), Status.REJECTED);
        thrown(AmqpEntityDoesNotExistException.class, () -> MANAGEMENT.queueInfo(name));
    }

    private static void deleted(String name) throws Exception {
        var causes = new LinkedBlockingQueue<Throwable>();
        Resource.StateListener listener = context -> {
            if (context.currentState() == Resource.State.CLOSED) causes.add(context.failureCause());
        };
        MANAGEMENT.queue(name).declare();
        MANAGEMENT.exchange(name).declare();
        CONNECTION.consumerBuilder().queue(name).listeners(listener).messageHandler((context, message) -> {}).build();
        var publisher = CONNECTION.publisherBuilder().exchange(name).listeners(listener).build();
        MANAGEMENT.queueDelete(name);
        equal(next(causes).getMessage().contains("amqp:resource-deleted"), true);
        MANAGEMENT.exchangeDelete(name);
        equal(send(publisher, message("x")) == Status.ACCEPTED, false);
        equal(next(causes).getClass(), AmqpEntityDoesNotExistException.class);
    }

    private static void fullQueue(String name) throws Exception {
        MANAGEMENT.exchange(name).type(ExchangeType.FANOUT).declare();
        MANAGEMENT.queue(name).maxLength(1).overflowStrategy(OverflowStrategy.REJECT_PUBLISH).declare();
        MANAGEMENT.queue(name + "-other").declare();
        for (var queue : List.of(name, name + "-other")) MANAGEMENT.binding().sourceExchange(name).destinationQueue(queue).bind();
        var publisher = CONNECTION.publisherBuilder().queue(name).build();
        equal(send(publisher, message("1")), Status.ACCEPTED);
        equal(send(publisher, message("2")), Status.REJECTED);
        equal(send(message("3").toAddress().exchange(name).message()), Status.REJECTED);
        equal(next(consume(name + "-other")).text(), "3");
    }

    private static void settlements(String name) throws Exception {
        var dead = name + "-dead";
        MANAGEMENT.queue(dead).declare();
        MANAGEMENT.queue(name).type(QueueType.QUORUM).deadLetterExchange("").deadLetterRoutingKey(dead).quorum().deliveryLimit(2).queue().declare();
        var deliveries = consume(name);
        var letters = consume(dead);
        send(message("bad").toAddress().queue(name).message());
        for (int count = 0; count < 3; count++) {
            var delivery = next(deliveries);
            equal(delivery.message.firstAcquirer(), count == 0);
            delivery.context.requeue();
        }
        equal(next(letters).text(), "bad");
        send(message("discarded").toAddress().queue(name).message());
        next(deliveries).context.discard();
        // this queue has no dead-letter exchange
        var letter = next(letters);
        equal(letter.text(), "discarded");
        letter.context.discard();
        send(message("good").toAddress().queue(dead).message());
        equal(next(letters).text(), "good");
        thrown(AmqpEntityDoesNotExistException.class, () -> MANAGEMENT.queueInfo("ActiveMQ.DLQ"));
    }

    private static void annotations(String name) throws Exception {
        MANAGEMENT.queue(name).declare();
        MANAGEMENT.binding().sourceExchange("amq.direct").destinationQueue(name).key(name).bind();
        var sent = message("x").annotation("x-cc", List.of(name)).annotation("x-routing-key", "forged").messageId(7L);
        equal(send(sent.toAddress().exchange("amq.direct").key("first").message()), Status.ACCEPTED);
        var got = next(consume(name)).message;
        equal(List.of(got.annotation("x-exchange"), got.annotation("x-routing-key"), got.messageIdAsLong()), List.of("amq.direct", "first", 7L));
    }

    private static void priorities(String name) throws Exception {
        MANAGEMENT.queue(name).classic().maxPriority(20).queue().declare();
        for (int priority : List.of(10, 20)) send(message("" + priority).priority((byte) priority).toAddress().queue(name).message());
        equal(next(consume(name)).text(), "20");
        var preferred = new LinkedBlockingQueue<Message>();
        CONNECTION.consumerBuilder().queue(name).priority(5).messageHandler((context, message) -> preferred.add(message)).build();
        // the credit of the new consumer follows its attach
        while (preferred.isEmpty()) send(message("early").toAddress().queue(name).message());
        for (int at = 0; at < 4; at++) send(message("" + at).toAddress().queue(name).message());
        var texts = new StringBuilder();
        while (texts.indexOf("3") < 0) texts.append(new String(next(preferred).body()));
        equal(texts.toString().replace("early", ""), "0123");
    }

    private static void requestReply(String name) throws Exception {
        MANAGEMENT.queue(name).declare();
        try (var other = connect(URL)) {
            other.responderBuilder().requestQueue(name)
                    .handler((context, request) -> context.message((new String(request.body()) + context.isRequesterAlive(request)).getBytes())).build();
            var own = MANAGEMENT.queue().exclusive(true).declare().name();
            for (var builder : List.of(CONNECTION.requesterBuilder(), CONNECTION.requesterBuilder().replyToQueue(own))) {
                var requester = builder.requestAddress().queue(name).requester().build();
                equal(new String(requester.publish(message("alive ")).get(WAIT_MS, TimeUnit.MILLISECONDS).body()), "alive true");
            }
        }
    }

    private static Connection connect(String url) {
        return ENVIRONMENT.connectionBuilder().uri(url).build();
    }

    private static Message message(String text) {
        return ANY.message(text.getBytes());
    }

    private static Status send(Message message) throws Exception {
        return send(ANY, message);
    }

    private static Status send(Publisher publisher, Message message) throws Exception {
        var statuses = new LinkedBlockingQueue<Status>();
        publisher.publish(message, context -> statuses.add(context.status()));
        return next(statuses);
    }

    private static BlockingQueue<Got> consume(String queue) {
        var all = new LinkedBlockingQueue<Got>();
        CONNECTION.consumerBuilder().queue(queue).messageHandler((context, message) -> all.add(new Got(context, message))).build();
        return all;
    }

    private static void refused(String status, java.util.concurrent.Callable<?> call) throws Exception {
        equal(thrown(AmqpException.class, call).getMessage().replaceAll("(?s)^Unexpected response code: (\\d+).*", "$1"), status);
    }
}
