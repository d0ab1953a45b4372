import jakarta.jms.JMSContext;
import jakarta.jms.Message;
import org.apache.activemq.ActiveMQConnectionFactory;

/**
 * An ActiveMQ program, unchanged: a transaction, a selector and a redelivery. It requires a broker with a port for
 * OpenWire: `ternmq start --openwire-listen-port 61616`.
 */
public class Orders {
  public static void main(String[] args) throws Exception {
    var url = System.getenv().getOrDefault("OPENWIRE_URL", "tcp://127.0.0.1:61616");
    try (var jms = new ActiveMQConnectionFactory(url).createContext(JMSContext.SESSION_TRANSACTED)) {
      var orders = jms.createQueue("jms.orders");

      jms.createProducer().setProperty("price", 4000).send(orders, "a piano");
      jms.rollback(); // nobody gets the piano
      jms.createProducer().setProperty("price", 12).send(orders, "a book");
      jms.createProducer().setProperty("price", 300).send(orders, "a bicycle");
      jms.commit();

      try (var expensive = jms.createConsumer(orders, "price > 100")) {
        expect(expensive.receive(30_000), "a bicycle", false);
        jms.rollback(); // the work has failed, so the message comes again
        expect(expensive.receive(30_000), "a bicycle", true);
        jms.commit();
      }

      // The book has stayed in the queue for other consumers.
      try (var all = jms.createConsumer(orders)) {
        expect(all.receive(30_000), "a book", false);
        jms.commit();
      }
    }
  }

  static void expect(Message message, String item, boolean isRedelivered) throws Exception {
    if (message == null) throw new IllegalStateException(item + " did not arrive");
    var body = message.getBody(String.class);
    System.out.println("received " + body + (message.getJMSRedelivered() ? " again" : ""));
    if (!body.equals(item) || message.getJMSRedelivered() != isRedelivered) {
      throw new IllegalStateException("expected " + item + (isRedelivered ? " again" : ""));
    }
  }
}
