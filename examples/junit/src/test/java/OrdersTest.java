import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import org.apache.activemq.ActiveMQConnectionFactory;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** A JUnit test with its own broker. It runs `ternmq`, or the program in the variable TERNMQ. */
class OrdersTest {
  static Process broker;
  static JsonObject addresses;

  @BeforeAll
  static void startBroker() throws Exception {
    var program = System.getenv().getOrDefault("TERNMQ", "ternmq");
    broker = new ProcessBuilder(program, "start", "--temporary", "--log-level", "warn")
        .redirectError(ProcessBuilder.Redirect.INHERIT)
        .start();
    var line = broker.inputReader().readLine();
    assertNotNull(line, "the broker did not start");
    addresses = JsonParser.parseString(line).getAsJsonObject();
  }

  @AfterAll
  static void stopBroker() throws Exception {
    broker.destroy();
    broker.waitFor();
  }

  @Test
  void deliversAnOrder() throws Exception {
    var factory = new ActiveMQConnectionFactory("tcp://" + addresses.get("openwire").getAsString());
    try (var jms = factory.createContext()) {
      var orders = jms.createQueue("orders");
      jms.createProducer().send(orders, "a book");
      var message = jms.createConsumer(orders).receive(30_000);
      assertEquals("a book", message.getBody(String.class));
    }
  }
}
