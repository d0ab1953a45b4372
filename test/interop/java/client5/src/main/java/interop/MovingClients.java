package interop;

import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyContext;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.store.ReadOffsetType;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The clients of an application that moves to another cluster. The runner (runner/import.mjs) sends one line per
 * command, separated by tabs:
 *
 * <pre>
 *   connect NAMESRV          later clients use this cluster
 *   send KIND COUNT [VALUE]  sends messages. KIND `level`, `timer` and `recalled` wait for VALUE
 *   produce                  keeps sending messages of the kind `plain`
 *   stop-producing
 *   consume GROUP            starts a consumer. In the group `billing`, messages of the kinds `retry`, `late` and
 *                            `dead` fail at first
 *   stop-consuming GROUP     stops it when it has committed what it has consumed
 *   sent                     response: `key,id,sentMs` of each message
 *   received GROUP           response: `key,id,retries,queueId,queueOffset,bornMs,receivedMs,isWhole` of each
 * </pre>
 *
 * The response is {@code @done VALUES} or {@code @failed REASON}.
 */
final class MovingClients {
    private static final String TOPIC = "orders";
    private static final int CUSTOMERS = 7;

    /** Delay levels of failed messages. A negative one makes a dead letter. */
    private static final Map<String, Integer> RETRY_LEVELS = Map.of("retry", 1, "late", 3, "dead", -1);

    private final Context context = new Context("moving");
    private final AtomicInteger count = new AtomicInteger();
    private final List<String> sent = new CopyOnWriteArrayList<>();
    private final Map<String, List<String>> received = new HashMap<>();
    private final Map<String, DefaultMQPushConsumer> consumers = new HashMap<>();
    private String namesrv;
    private DefaultMQProducer producer;
    private FutureTask<Void> producing;
    private volatile boolean isProducing;

    static void run() throws Exception {
        var lines = new BufferedReader(new InputStreamReader(System.in));
        var clients = new MovingClients();
        System.out.println("@ready");
        for (var line = lines.readLine(); line != null; line = lines.readLine()) {
            try {
                System.out.println("@done " + String.join(" ", clients.execute(line.split("\t"))));
            } catch (Exception | AssertionError reason) {
                reason.printStackTrace();
                System.out.println("@failed " + reason.toString().replace('\n', ' '));
            }
        }
        System.exit(0);
    }

    private List<String> execute(String[] words) throws Exception {
        switch (words[0]) {
            case "connect" -> connect(words[1]);
            case "send" -> {
                int value = words.length > 3 ? Integer.parseInt(words[3]) : 0;
                for (int i = Integer.parseInt(words[2]); i > 0; i--) send(words[1], value);
            }
            case "produce" -> produce();
            case "stop-producing" -> {
                isProducing = false;
                producing.get();
            }
            case "consume" -> consume(words[1]);
            case "stop-consuming" -> stop(consumers.remove(words[1]));
            case "sent" -> {
                return sent;
            }
            case "received" -> {
                return received.get(words[1]);
            }
            default -> throw new IllegalArgumentException("unknown line: " + List.of(words));
        }
        return List.of();
    }

    private void connect(String address) throws Exception {
        if (producer != null) producer.shutdown();
        namesrv = address;
        producer = Context.configured(context.newProducer());
        producer.setNamesrvAddr(address);
        producer.start();
    }

    private void produce() {
        isProducing = true;
        producing =
                new FutureTask<>(
                        () -> {
                            while (isProducing) {
                                send("plain", 0);
                                Thread.sleep(20);
                            }
                            return null;
                        });
        new Thread(producing).start();
    }

    private void send(String kind, int value) throws Exception {
        int number = count.getAndIncrement();
        var key = kind + "-" + number;
        var message = new Message(TOPIC, kind, key, body(key));
        message.setFlag(number);
        message.putUserProperty("note", "für " + key);
        if (kind.equals("level")) message.setDelayTimeLevel(value);
        if (kind.equals("timer") || kind.equals("recalled")) message.setDelayTimeMs(value);
        long sentMs = System.currentTimeMillis();
        SendResult result = producer.send(message, new SelectMessageQueueByHash(), number % CUSTOMERS);
        Expect.equal("status of " + key, SendStatus.SEND_OK, result.getSendStatus());
        if (kind.equals("recalled")) producer.recallMessage(TOPIC, result.getRecallHandle());
        else sent.add(key + "," + result.getMsgId() + "," + sentMs);
    }

    /** The client compresses every tenth. */
    private static byte[] body(String key) {
        return key.repeat(key.endsWith("0") ? 1000 : 3).getBytes();
    }

    private void consume(String group) throws Exception {
        var inbox = received.computeIfAbsent(group, name -> new CopyOnWriteArrayList<>());
        var consumer = context.pushConsumer(group);
        consumer.setNamesrvAddr(namesrv);
        consumer.setAwaitTerminationMillisWhenShutdown(30_000);
        consumer.subscribe(TOPIC, "*");
        consumer.registerMessageListener(
                (MessageListenerConcurrently) (messages, state) -> handle(group, messages.get(0), state, inbox));
        consumer.start();
        consumers.put(group, consumer);
    }

    private static ConsumeConcurrentlyStatus handle(
            String group, MessageExt message, ConsumeConcurrentlyContext state, List<String> inbox) {
        var key = message.getKeys();
        boolean isWhole =
                Arrays.equals(body(key), message.getBody())
                        && key.equals(message.getTags() + "-" + message.getFlag())
                        && ("für " + key).equals(message.getUserProperty("note"));
        inbox.add(
                "%s,%s,%d,%d,%d,%d,%d,%b"
                        .formatted(
                                key,
                                message.getMsgId(),
                                message.getReconsumeTimes(),
                                message.getQueueId(),
                                message.getQueueOffset(),
                                message.getBornTimestamp(),
                                System.currentTimeMillis(),
                                isWhole));
        var level = RETRY_LEVELS.get(message.getTags());
        if (level == null || !group.equals("billing") || (level > 0 && message.getReconsumeTimes() > 0)) {
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        }
        state.setDelayLevelWhenNextConsume(level);
        return ConsumeConcurrentlyStatus.RECONSUME_LATER;
    }

    /** A shutdown alone commits without waiting for the response, and may close the connection before. */
    private static void stop(DefaultMQPushConsumer consumer) throws Exception {
        var inner = consumer.getDefaultMQPushConsumerImpl();
        var queues = new HashMap<>(inner.getRebalanceImpl().getProcessQueueTable());
        consumer.suspend();
        inner.getConsumeMessageService().shutdown(30_000);
        var store = inner.getOffsetStore();
        for (var queue : queues.keySet()) {
            long offset = store.readOffset(queue, ReadOffsetType.READ_FROM_MEMORY);
            if (offset >= 0) store.updateConsumeOffsetToBroker(queue, offset, false);
        }
        consumer.shutdown();
    }

    private MovingClients() {}
}
