import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** Sends and receives three messages with the official Java client. NAMESRV_ADDR is the address of the NameServer. */
public class QuickStart {
    public static void main(String[] args) throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer("quick-start-producer");
        // the first send also loads the client's classes, which takes seconds on a busy machine
        producer.setSendMsgTimeout(30_000);
        producer.setMqClientApiTimeout(30_000);
        producer.start();
        try {
            for (String body : new String[] {"one", "two", "three"})
                System.out.println(producer.send(new Message("quick-start-java", "demo", body.getBytes())).getSendStatus());
        } finally {
            producer.shutdown();
        }

        CountDownLatch remaining = new CountDownLatch(3);
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("quick-start-java");
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe("quick-start-java", "demo");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(message -> System.out.println("received " + new String(message.getBody())));
            messages.forEach(message -> remaining.countDown());
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        remaining.await();
        consumer.shutdown();
    }
}
