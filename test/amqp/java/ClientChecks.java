package interop;

import static interop.Checks.*;

import com.rabbitmq.client.*;
import com.rabbitmq.client.impl.recovery.AutorecoveringConnection;

import java.io.FileInputStream;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.Date;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;

import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** Checks of RabbitMQ's Java client. Arguments: the names of checks. Default: all. */
public final class ClientChecks {
    private static final byte[] BODY = {1, 2, 3};

    public static void main(String[] names) {
        check("confirms", ClientChecks::confirms);
        check("no-wait", ClientChecks::noWait);
        check("transactions", ClientChecks::transactions);
        check("rpc", ClientChecks::rpc);
        check("types-of-x-death", ClientChecks::typesOfDeath);
        check("errors", ClientChecks::errors);
        check("tls", ClientChecks::tls);
        check("recovery", ClientChecks::recovery);
        run(names);
    }

    private static void confirms(String name) throws Exception {
        var channel = channelWith(name, Map.of("x-queue-type", "quorum"));
        channel.confirmSelect();
        for (int at = 0; at < 2000; at++)
            channel.basicPublish("", name, MessageProperties.PERSISTENT_BASIC, ("" + at).getBytes());
        channel.waitForConfirmsOrDie(WAIT_MS);
        channel.basicQos(100);
        var deliveries = consume(channel, name);
        for (int at = 0; at < 2000; at++) {
            var delivery = next(deliveries);
            equal(new String(delivery.getBody()), "" + at);
            if (at % 50 == 49) channel.basicAck(delivery.getEnvelope().getDeliveryTag(), true);
        }
        channel.getConnection().close();
        equal(factory().newConnection().createChannel().basicGet(name, true), null);
    }

    private static void noWait(String name) throws Exception {
        var channel = factory().newConnection().createChannel();
        channel.exchangeDeclareNoWait(name, "fanout", true, false, false, null);
        channel.queueDeclareNoWait(name, true, false, false, null);
        channel.queueBindNoWait(name, name, "", null);
        channel.exchangeBindNoWait(name, "amq.direct", name, null);
        channel.basicPublish("amq.direct", name, null, BODY);
        equal(channel.basicGet(name, true).getBody(), BODY);
        channel.exchangeUnbindNoWait(name, "amq.direct", name, null);
        channel.exchangeDeleteNoWait(name, false);
        channel.queueDeleteNoWait(name, false, false);
        var signal = thrown(ShutdownSignalException.class, () -> channel.queueDeclarePassive(name));
        equal(((AMQP.Channel.Close) signal.getReason()).getReplyCode(), 404);
    }

    private static void transactions(String name) throws Exception {
        var channel = channelWith(name, null);
        channel.txSelect();
        channel.basicPublish("", name, null, new byte[0]);
        channel.txRollback();
        channel.basicPublish("", name, null, BODY);
        channel.txCommit();
        channel.basicReject(channel.basicGet(name, false).getEnvelope().getDeliveryTag(), true);
        equal(channel.basicGet(name, false), null);
        channel.txCommit();
        equal(next(consume(channel, name)).getBody(), BODY);
    }

    private static void rpc(String name) throws Exception {
        var server = channelWith(name, null);
        DeliverCallback echo = (tag, request) -> server.basicPublish(
                "", request.getProperties().getReplyTo(), request.getProperties(), request.getBody());
        server.basicConsume(name, true, echo, tag -> {});
        var params = new RpcClientParams().exchange("").timeout(WAIT_MS).useMandatory();
        equal(new RpcClient(params.channel(channelWith(name, null)).routingKey(name)).stringCall("a"), "a");
        var lost = new RpcClient(params.channel(channelWith(name, null)).routingKey("nowhere"));
        thrown(UnroutableRpcRequestException.class, () -> lost.stringCall("b"));
    }

    /** Programs cast these values. */
    private static void typesOfDeath(String name) throws Exception {
        var channel = channelWith(name, Map.of("x-queue-type", "quorum", "x-dead-letter-exchange", ""));
        var deliveries = consume(channel, name);
        channel.basicPublish("", name, null, BODY);
        for (boolean requeue : List.of(false, true))
            channel.basicReject(next(deliveries).getEnvelope().getDeliveryTag(), requeue);
        var headers = next(deliveries).getProperties().getHeaders();
        var death = (Map<?, ?>) ((List<?>) headers.get("x-death")).get(0);
        equal(headers.get("x-delivery-count"), 1L);
        equal(death.get("count"), 1L);
        equal(death.get("time").getClass(), Date.class);
        equal(((LongString) death.get("reason")).toString(), "rejected");
    }

    private static void errors(String name) throws Exception {
        var channel = channelWith(name, null);
        var signal = thrown(ShutdownSignalException.class, () -> channel.basicRecover(false));
        var close = (AMQP.Connection.Close) signal.getReason();
        equal(List.of(close.getReplyCode(), close.getClassId(), close.getMethodId()), List.of(540, 60, 110));
        var factory = factory();
        factory.setPassword("wrong");
        thrown(AuthenticationFailureException.class, factory::newConnection);
    }

    private static void tls(String name) throws Exception {
        var store = KeyStore.getInstance("PKCS12");
        store.load(null);
        try (var file = new FileInputStream(System.getenv("AMQP_CA"))) {
            store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(file));
        }
        var trust = TrustManagerFactory.getInstance("PKIX");
        trust.init(store);
        var context = SSLContext.getInstance("TLS");
        context.init(null, trust.getTrustManagers(), null);
        var factory = factory();
        factory.useSslProtocol(context);
        factory.enableHostnameVerification();
        factory.setUri(System.getenv("AMQP_TLS_URL"));
        var channel = factory.newConnection().createChannel();
        var queue = channel.queueDeclare().getQueue();
        channel.basicPublish("", queue, null, BODY);
        equal(next(consume(channel, queue)).getBody(), BODY);
    }

    /** After kill -9, the client restores its exchange, its server-named queue, the binding and the consumer. */
    private static void recovery(String name) throws Exception {
        var factory = factory();
        factory.setAutomaticRecoveryEnabled(true);
        factory.setNetworkRecoveryInterval(200);
        var connection = (AutorecoveringConnection) factory.newConnection();
        var recovered = new LinkedBlockingQueue<String>();
        connection.addConsumerRecoveryListener((oldTag, newTag) -> recovered.add(newTag));
        var channel = connection.createChannel();
        channel.exchangeDeclare(name, "fanout");
        var queue = channel.queueDeclare().getQueue();
        channel.queueBind(queue, name, "");
        var deliveries = consume(channel, queue);
        Control.kill();
        next(recovered);
        channel.basicPublish(name, "", null, BODY);
        equal(next(deliveries).getBody(), BODY);
    }

    private static ConnectionFactory factory() throws Exception {
        var factory = new ConnectionFactory();
        factory.setUri(URL);
        factory.setAutomaticRecoveryEnabled(false);
        return factory;
    }

    private static Channel channelWith(String queue, Map<String, Object> arguments) throws Exception {
        var channel = factory().newConnection().createChannel();
        channel.queueDeclare(queue, true, false, false, arguments);
        return channel;
    }

    private static BlockingQueue<Delivery> consume(Channel channel, String queue) throws Exception {
        var deliveries = new LinkedBlockingQueue<Delivery>();
        channel.basicConsume(queue, (tag, delivery) -> deliveries.add(delivery), tag -> {});
        return deliveries;
    }

    private ClientChecks() {}
}
