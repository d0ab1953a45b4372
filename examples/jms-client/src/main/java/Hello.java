import org.apache.activemq.ActiveMQConnectionFactory;

/** Sends one message to a queue, and receives it. */
public class Hello {
  public static void main(String[] args) throws Exception {
    var url = System.getenv().getOrDefault("OPENWIRE_URL", "tcp://127.0.0.1:61616");
    try (var jms = new ActiveMQConnectionFactory(url).createContext()) {
      var queue = jms.createQueue("hello.jms");
      jms.createProducer().send(queue, "hello");
      var message = jms.createConsumer(queue).receive(30_000);
      System.out.println("received " + message.getBody(String.class));
    }
  }
}
