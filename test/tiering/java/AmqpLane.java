import com.rabbitmq.client.Channel;
import com.rabbitmq.client.ConnectionFactory;
import com.rabbitmq.client.DeliverCallback;
import com.rabbitmq.client.MessageProperties;

final class AmqpLane extends Lane {
    private final ConnectionFactory factory = new ConnectionFactory();
    private final Channel publisher;

    AmqpLane(String address) throws Exception {
        super("amqp");
        factory.setUri("amqp://" + address);
        publisher = open();
        publisher.queueDeclare(name, true, false, false, null);
        publisher.confirmSelect();
    }

    @Override
    boolean send(int number, byte[] body) throws Exception {
        publisher.basicPublish("", name, MessageProperties.PERSISTENT_BASIC, body);
        return publisher.waitForConfirms();
    }

    @Override
    void consume() throws Exception {
        var channel = open();
        DeliverCallback deliver = (tag, delivery) -> {
            take(delivery.getBody());
            channel.basicAck(delivery.getEnvelope().getDeliveryTag(), false);
        };
        channel.basicQos(50);
        channel.basicConsume(name, deliver, tag -> Backlog.fail(new AssertionError("the AMQP consumer was cancelled")));
    }

    private Channel open() throws Exception {
        var channel = factory.newConnection().createChannel();
        channel.addShutdownListener(Backlog::fail);
        return channel;
    }
}
