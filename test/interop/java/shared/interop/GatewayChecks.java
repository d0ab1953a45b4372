package interop;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/** RocketMQ's client and a client of another gateway (test/gateways) on the same broker. */
final class GatewayChecks {
    static List<Check> all() {
        return List.of(
                Check.together("gateways-wake", GatewayChecks::wake),
                Check.together("gateways-share", GatewayChecks::share),
                Check.together("contradicting-members", ContradictionChecks::filters));
    }

    /**
     * A message sent through one gateway is delivered at once to a waiting consumer of the other.
     */
    private static void wake(Context context) throws Exception {
        var topic = context.topic(1);
        try (var line = new Line()) {
            var waiting = CompletableFuture.supplyAsync(() -> line.request("receive lines " + topic));
            var inbox = new Inbox();
            PushChecks.start(context, topic, "*", context.name("g"), inbox);
            Sent.sync(context.producer(), topic, "java", 1);
            Expect.equal("the line", "message " + topic + " 0 0 \"java-0\"", waiting.get());
            inbox.awaitAll(List.of("java-0"));
            Expect.equal("the acknowledgement", "acked", line.request("ack lines " + topic + " 0 0"));
            Expect.equal("the response to a send", "sent 0 1", line.request("send " + topic + " \"line\""));
            inbox.awaitAll(List.of("line"));
        }
    }

    /** Members of one group share its queues, and each message is delivered to one of them. */
    private static void share(Context context) throws Exception {
        var topic = context.topic(4);
        var group = context.name("g");
        var inbox = new Inbox();
        var consumer = PushChecks.start(context, topic, "*", group, inbox);
        // it takes its queues one by one, so it could have two of them for a moment
        PushChecks.awaitQueues(consumer, topic, 4);
        try (var line = new Line()) {
            var texts = new ArrayList<String>();
            var receiving = CompletableFuture.runAsync(() -> line.receiveAll(group, topic, texts));
            PushChecks.awaitQueues(consumer, topic, 2);
            var sent = Sent.sync(context.producer(), topic, "m", 40);
            Expect.eventually("messages", 40, () -> inbox.ids().size() + sizeOf(texts));
            var all = new HashSet<>(inbox.ids());
            synchronized (texts) {
                all.addAll(texts);
                Expect.equal("messages of the line client", 20, texts.size());
            }
            Expect.equal("all messages", sent.places().keySet(), all);
            line.close();
            receiving.join();
        }
        PushChecks.awaitQueues(consumer, topic, 4);
    }

    private static int sizeOf(List<String> texts) {
        synchronized (texts) {
            return texts.size();
        }
    }

    /** A connection to the line gateway. */
    private static final class Line implements AutoCloseable {
        private final Socket socket =
                new Socket("127.0.0.1", Integer.getInteger("interop.linePort"));
        private final BufferedReader reader =
                new BufferedReader(
                        new InputStreamReader(socket.getInputStream(), StandardCharsets.UTF_8));

        Line() throws IOException {}

        /** Returns the response to a request. Empty if the connection is closed. */
        String request(String request) {
            try {
                socket.getOutputStream().write((request + "\n").getBytes(StandardCharsets.UTF_8));
                var line = reader.readLine();
                return line == null ? "" : line;
            } catch (IOException e) {
                return "";
            }
        }

        void receiveAll(String group, String topic, List<String> texts) {
            while (true) {
                var words = request("receive " + group + " " + topic).split(" ", 5);
                if (words[0].isEmpty()) return;
                if (words.length < 5) continue;
                synchronized (texts) {
                    texts.add(words[4].replace("\"", ""));
                }
                request("ack " + group + " " + words[1] + " " + words[2] + " " + words[3]);
            }
        }

        @Override
        public void close() throws IOException {
            socket.close();
        }
    }

    private GatewayChecks() {}
}
