package interop;

import static interop.Checks.*;

import com.rabbitmq.client.ShutdownSignalException;

import org.springframework.amqp.AmqpRejectAndDontRequeueException;
import org.springframework.amqp.core.*;
import org.springframework.amqp.rabbit.annotation.EnableRabbit;
import org.springframework.amqp.rabbit.annotation.RabbitListener;
import org.springframework.amqp.rabbit.config.SimpleRabbitListenerContainerFactory;
import org.springframework.amqp.rabbit.connection.*;
import org.springframework.amqp.rabbit.core.*;
import org.springframework.amqp.rabbit.listener.*;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;

import java.net.URI;

/** Checks of Spring AMQP. Arguments: the names of checks. Default: all. */
public final class SpringChecks {
    private static final CachingConnectionFactory FACTORY = new CachingConnectionFactory(URI.create(URL));
    private static final RabbitAdmin ADMIN = new RabbitAdmin(FACTORY);
    private static final RabbitTemplate TEMPLATE = new RabbitTemplate(FACTORY);

    public static void main(String[] names) {
        TEMPLATE.setReceiveTimeout(WAIT_MS);
        TEMPLATE.setReplyTimeout(WAIT_MS);
        check("listener-with-reply", SpringChecks::listenerWithReply);
        check("confirms-and-returns", SpringChecks::confirmsAndReturns);
        check("dead-letters", SpringChecks::deadLetters);
        check("transacted-listener", SpringChecks::transactedListener);
        check("classified-errors", SpringChecks::classifiedErrors);
        run(names);
    }

    @EnableRabbit
    public static class Application {
        @Bean
        RabbitAdmin admin() {
            return new RabbitAdmin(FACTORY);
        }

        @Bean
        Declarables topology() {
            var queue = new AnonymousQueue(() -> "orders");
            var exchange = new TopicExchange("shop");
            return new Declarables(queue, exchange, BindingBuilder.bind(queue).to(exchange).with("order.*"));
        }

        @Bean
        SimpleRabbitListenerContainerFactory rabbitListenerContainerFactory() {
            var containers = new SimpleRabbitListenerContainerFactory();
            containers.setConnectionFactory(FACTORY);
            containers.setReceiveTimeout(50L);
            return containers;
        }

        @RabbitListener(queues = "orders", concurrency = "2")
        public String replyAddress(Message request) {
            return request.getMessageProperties().getReplyTo();
        }
    }

    private static void listenerWithReply(String name) {
        try (var ignored = new AnnotationConfigApplicationContext(Application.class)) {
            var address = (String) TEMPLATE.convertSendAndReceive("shop", "order.paid", "a");
            equal(address.startsWith("amq.rabbitmq.reply-to."), true);
        }
    }

    private static void confirmsAndReturns(String name) throws Exception {
        var factory = new CachingConnectionFactory(URI.create(URL));
        factory.setPublisherConfirmType(CachingConnectionFactory.ConfirmType.CORRELATED);
        factory.setPublisherReturns(true);
        var template = new RabbitTemplate(factory);
        template.setMandatory(true);
        ADMIN.declareQueue(new Queue(name));
        CorrelationData routed = new CorrelationData(), returned = new CorrelationData(), lost = new CorrelationData();
        template.convertAndSend("", name, "a", routed);
        template.convertAndSend("", "nowhere", "b", returned);
        equal(routed.getFuture().get().isAck(), true);
        equal(routed.getReturned(), null);
        equal(returned.getFuture().get().isAck(), true);
        equal(returned.getReturned().getReplyCode(), 312);
        template.convertAndSend("missing", "", "c", lost);
        equal(lost.getFuture().get().isAck(), false);
        equal(ADMIN.purgeQueue(name), 1);
    }

    private static void deadLetters(String name) {
        var dead = ADMIN.declareQueue(new Queue(name + ".dead"));
        ADMIN.declareQueue(QueueBuilder.durable(name).quorum().deadLetterExchange("").deadLetterRoutingKey(dead).build());
        listen(new DirectMessageListenerContainer(FACTORY), name, message -> {
            throw new AmqpRejectAndDontRequeueException("expected by the check");
        });
        TEMPLATE.convertAndSend(name, "a");
        equal(TEMPLATE.receive(dead).getMessageProperties().getXDeathHeader().get(0).get("queue"), name);
    }

    private static void transactedListener(String name) {
        var output = ADMIN.declareQueue(new Queue(name + ".output"));
        ADMIN.declareQueue(new Queue(name));
        var template = new RabbitTemplate(FACTORY);
        template.setChannelTransacted(true);
        var container = new SimpleMessageListenerContainer(FACTORY);
        container.setChannelTransacted(true);
        listen(container, name, message -> {
            boolean isSecond = message.getMessageProperties().isRedelivered();
            template.convertAndSend(output, isSecond ? "committed" : "rolled back");
            if (!isSecond) throw new IllegalStateException("expected by the check");
        });
        TEMPLATE.convertAndSend(name, "a");
        equal(TEMPLATE.receiveAndConvert(output), "committed");
    }

    private static void classifiedErrors(String name) throws Exception {
        equal(ADMIN.getQueueInfo(name), null);
        equal(RabbitUtils.isPassiveDeclarationChannelClose(closeBy(channel -> channel.queueDeclarePassive(name))), true);
        ADMIN.declareQueue(new Queue(name));
        var mismatch = thrown(Exception.class, () -> ADMIN.declareQueue(QueueBuilder.durable(name).ttl(1).build()));
        equal(RabbitUtils.isMismatchedQueueArgs(mismatch), true);
        var container = new SimpleMessageListenerContainer(FACTORY);
        container.setExclusive(true);
        listen(container, name, message -> {});
        var signal = closeBy(channel -> channel.basicConsume(name, (tag, delivery) -> {}, tag -> {}));
        equal(RabbitUtils.isExclusiveUseChannelClose(signal), true);
    }

    private static ShutdownSignalException closeBy(ChannelCallback<?> action) throws Exception {
        return thrown(ShutdownSignalException.class, () -> TEMPLATE.execute(action));
    }

    private static void listen(AbstractMessageListenerContainer container, String queue, MessageListener listener) {
        container.setQueueNames(queue);
        container.setMessageListener(listener);
        container.start();
    }

    private SpringChecks() {}
}
