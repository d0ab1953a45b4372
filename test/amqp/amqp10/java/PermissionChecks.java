package interop;

import static interop.Checks.*;

import com.rabbitmq.client.amqp.AmqpException.AmqpSecurityException;
import com.rabbitmq.client.amqp.Connection;
import com.rabbitmq.client.amqp.Publisher;
import com.rabbitmq.client.amqp.Resource;
import com.rabbitmq.client.amqp.impl.AmqpEnvironmentBuilder;

import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Consumer;

/** The user `limited` has permissions only for names that begin with `own`. */
public final class PermissionChecks {
    public static void main(String[] names) {
        check("permissions", PermissionChecks::permissions);
        check("user-id", PermissionChecks::userId);
        run(names);
    }

    private static void userId(String name) throws Exception {
        var admin = new AmqpEnvironmentBuilder().build().connectionBuilder().uri(URL);
        var management = admin.build().management();
        management.queue(name).declare();
        var own = URL.replaceFirst(".*//([^:]*):.*", "$1");
        for (var user : List.of("limited", own)) {
            // RabbitMQ ends the session, and TernMQ rejects the message
            var results = new LinkedBlockingQueue<Boolean>();
            var publisher = admin.build().publisherBuilder().queue(name).listeners(context -> {
                if (context.currentState() == Resource.State.CLOSED) results.add(false);
            }).build();
            publisher.publish(publisher.message(new byte[1]).userId(user.getBytes()), context -> results.add(context.status() == Publisher.Status.ACCEPTED));
            equal(next(results), user.equals(own));
        }
        equal(management.queueInfo(name).messageCount(), 1L);
    }

    private static void permissions(String name) throws Exception {
        var environment = new AmqpEnvironmentBuilder().build();
        var admin = environment.connectionBuilder().uri(URL).build().management();
        var limited = environment.connectionBuilder().uri(URL.replaceFirst("//.*@", "//limited:a-long-secret@"));
        var own = limited.build().management();
        admin.queue(name).declare();
        admin.exchange(name).declare();
        own.queue("own").declare();
        own.exchange("own").declare();
        List<Consumer<Connection>> refused = List.of(
                connection -> connection.management().queue("new").declare(),
                connection -> connection.management().queue("own-too").deadLetterExchange(name).declare(),
                connection -> connection.management().queuePurge(name),
                connection -> connection.management().queueDelete(name),
                connection -> connection.management().exchange("new").declare(),
                connection -> connection.management().exchangeDelete(name),
                connection -> connection.management().binding().sourceExchange(name).destinationQueue("own").bind(),
                connection -> connection.management().binding().sourceExchange("own").destinationQueue(name).bind(),
                connection -> connection.management().unbind().sourceExchange(name).destinationQueue("own").unbind(),
                connection -> connection.publisherBuilder().exchange(name).build());
        // after a refusal, the client can miss the next response on that connection, also with RabbitMQ
        for (var request : refused) thrown(AmqpSecurityException.class, () -> { request.accept(limited.build()); return null; });
        own.binding().sourceExchange("own").destinationQueue("own").bind();
        equal(admin.queueInfo(name).name(), name);
    }
}
