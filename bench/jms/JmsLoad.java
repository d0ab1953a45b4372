import jakarta.jms.*;

import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.Semaphore;

import org.apache.activemq.ActiveMQConnectionFactory;
import org.apache.activemq.ActiveMQMessageProducer;
import org.apache.activemq.AsyncCallback;
import org.apache.qpid.jms.JmsConnectionFactory;

/** Each line of the input has a URL, a count, and the sends in flight. It sends and consumes that many persistent messages. */
public final class JmsLoad implements AsyncCallback, CompletionListener {
    private static final int BACKLOG_MAX = 1000;
    private final Semaphore window = new Semaphore(0);
    private final Semaphore backlog = new Semaphore(BACKLOG_MAX);

    public static void main(String[] args) throws Exception {
        for (var input = new Scanner(System.in); input.hasNext(); System.out.println("@"))
            new JmsLoad().run(input.next(), input.nextInt(), input.nextInt());
    }

    private void run(String url, int count, int inFlight) throws Exception {
        ConnectionFactory factory = url.startsWith("amqp") ? new JmsConnectionFactory(url) : new ActiveMQConnectionFactory(url);
        var body = new byte[1024];
        new Random(1).nextBytes(body);
        window.release(inFlight);
        try (var sending = factory.createConnection(); var consuming = factory.createConnection()) {
            var session = sending.createSession(false, Session.AUTO_ACKNOWLEDGE);
            var queue = session.createQueue("load");
            var producer = session.createProducer(queue);
            consuming.createSession(false, Session.AUTO_ACKNOWLEDGE).createConsumer(queue).setMessageListener(message -> backlog.release());
            consuming.start();
            for (int left = count; left > 0; left--) {
                var message = session.createBytesMessage();
                message.writeBytes(body);
                window.acquire();
                backlog.acquire();
                if (producer instanceof ActiveMQMessageProducer own) own.send(message, (AsyncCallback) this);
                else producer.send(message, this);
            }
            window.acquire(inFlight);
            backlog.acquire(BACKLOG_MAX);
        }
    }

    public void onSuccess() {
        window.release();
    }

    public void onCompletion(Message message) {
        onSuccess();
    }

    public void onException(JMSException error) {
        onException(null, error);
    }

    public void onException(Message message, Exception error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
