package interop;

import static interop.Checks.*;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.function.Consumer;

/** Each protocol sends to one topic, and each gets body, key, header and order as docs/jms/protocols.md says. */
public final class MatrixChecks {
    static final String TOPIC = "all";
    static final String HEADER = "colour";
    private static final List<String> OF_TOPICS = List.of("remoting", "grpc", "kafka");
    private static final int COUNT = 20;

    record Item(String body, String key, String header) {}

    interface Sender {
        void send(Item item) throws Exception;
    }

    interface Client {
        Sender open(Consumer<Item> inbox) throws Exception;
    }

    public static void main(String[] names) {
        check("each-to-each", MatrixChecks::eachToEach);
        run(names);
    }

    private static void eachToEach(String name) throws Exception {
        Map<String, Client> clients = Map.of(
            "openwire", QueueClients::openWire, "amqp10", QueueClients::qpid, "stomp", QueueClients::stomp, "amqp", QueueClients::amqp,
            "mqtt", QueueClients::mqtt, "remoting", TopicClients::remoting, "grpc", TopicClients::grpc, "kafka", TopicClients::kafka);
        var inboxes = new TreeMap<String, BlockingQueue<Item>>();
        var senders = new TreeMap<String, Sender>();
        for (var protocol : clients.keySet()) {
            inboxes.put(protocol, new LinkedBlockingQueue<>());
            senders.put(protocol, clients.get(protocol).open(inboxes.get(protocol)::add));
        }
        for (var from : senders.keySet()) {
            for (int n = 0; n < COUNT; n++) senders.get(from).send(itemOf(from, n, "key"));
            for (var to : inboxes.keySet()) {
                var key = from.equals("mqtt") && OF_TOPICS.contains(to) ? TOPIC : "key";
                System.err.println(from + " to " + to);
                for (int n = 0; n < COUNT; n++) equal(List.of(to, next(inboxes.get(to))), List.of(to, itemOf(from, n, key)));
            }
        }
    }

    private static Item itemOf(String from, int n, String key) {
        return new Item(from + " \u00e9\ud83d\ude00 " + n, key, "red" + n);
    }

    interface Poll {
        void run() throws Exception;
    }

    static void repeat(Poll poll) {
        new Thread(() -> {
            try {
                while (true) poll.run();
            } catch (Exception error) {
                error.printStackTrace();
            }
        }).start();
    }
}
