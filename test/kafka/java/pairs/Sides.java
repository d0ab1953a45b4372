package interop;

import static interop.ProducerChecks.bytes;

import static java.nio.charset.StandardCharsets.UTF_8;

import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.FilterExpressionType;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageConst;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Predicate;

/** Producers and consumers of the three protocols, behind one interface. Topics have one partition. */
final class Sides {
    /** What all protocols have. The tag is Kafka's header TAGS. */
    record Item(String body, String key, String tag, Map<String, String> headers) {
        Item(String body) {
            this(body, null, null, Map.of());
        }
    }

    record Received(Item item, long bornMs) {}

    /** @param expression tags, or SQL */
    record Filter(String expression, boolean isSql) {
        static final Filter NONE = new Filter("*", false);
    }

    interface Sender {
        void send(Item item) throws Exception;
    }

    interface Receiver {
        List<Received> poll() throws Exception;

        /** Polls until there are this many, and fails if there are more. */
        default List<Received> take(int count) throws Exception {
            var all = new ArrayList<Received>();
            long deadline = System.nanoTime() + Expect.SECONDS_MAX * 1_000_000_000L;
            while (all.size() < count && System.nanoTime() < deadline) all.addAll(poll());
            Expect.that(all.size() == count, () -> "expected " + count + " messages, got %.500s".formatted(all));
            return all;
        }

        default void expect(String... bodies) throws Exception {
            Expect.equal("bodies", List.of(bodies), take(bodies.length).stream().map(each -> each.item().body()).toList());
        }
    }

    private static final ClientServiceProvider GRPC = ClientServiceProvider.loadService();

    private final Context context;
    private final String topic;

    /** @param topic Kafka's name of it */
    Sides(Context context, String topic) {
        this.context = context;
        this.topic = topic;
    }

    /** The name for RocketMQ's clients. */
    String alias() {
        return topic.replace('.', '%');
    }

    Sender kafkaSender() {
        var producer = context.producer();
        return item -> {
            var record = new ProducerRecord<>(topic, 0, item.key(), item.body());
            if (item.tag() != null) record.headers().add("TAGS", bytes(item.tag()));
            item.headers().forEach((name, value) -> record.headers().add(name, bytes(value)));
            producer.send(record).get();
        };
    }

    Receiver kafkaReceiver() {
        var consumer = context.reader(new TopicPartition(topic, 0));
        return () -> {
            var all = new ArrayList<Received>();
            for (var record : consumer.poll(Records.POLL)) {
                var headers = new TreeMap<String, String>();
                for (var header : record.headers()) headers.put(header.key(), new String(header.value(), UTF_8));
                var tag = headers.remove("TAGS");
                all.add(new Received(new Item(record.value(), record.key(), tag, headers), record.timestamp()));
            }
            return all;
        };
    }

    DefaultMQProducer remotingProducer() throws Exception {
        var producer = new DefaultMQProducer(context.name);
        producer.setInstanceName(UUID.randomUUID().toString());
        producer.setSendMsgTimeout(30_000);
        producer.start();
        context.own(producer::shutdown);
        awaitRoute(() -> producer.fetchPublishMessageQueues(alias()));
        return producer;
    }

    Sender remotingSender() throws Exception {
        var producer = remotingProducer();
        return item -> {
            var message = new Message(alias(), item.tag(), item.key(), bytes(item.body()));
            item.headers().forEach(message::putUserProperty);
            producer.send(message);
        };
    }

    /** A push consumer of the group of the check, with one thread. @param listener returns whether it succeeded */
    DefaultMQPushConsumer pushConsumer(Filter filter, Predicate<MessageExt> listener) throws Exception {
        var consumer = new DefaultMQPushConsumer(context.name);
        consumer.setInstanceName(UUID.randomUUID().toString());
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.setPollNameServerInterval(1000);
        consumer.setHeartbeatBrokerInterval(1000);
        consumer.setConsumeThreadMin(1);
        consumer.setConsumeThreadMax(1);
        consumer.setAwaitTerminationMillisWhenShutdown(30_000);
        var expression = filter.expression();
        consumer.subscribe(alias(), filter.isSql() ? MessageSelector.bySql(expression) : MessageSelector.byTag(expression));
        MessageListenerConcurrently each =
                (messages, ignored) ->
                        listener.test(messages.get(0))
                                ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS
                                : ConsumeConcurrentlyStatus.RECONSUME_LATER;
        consumer.registerMessageListener(each);
        remotingProducer();
        consumer.start();
        context.own(consumer::shutdown);
        return consumer;
    }

    Receiver remotingReceiver(Filter filter) throws Exception {
        var inbox = new ConcurrentLinkedQueue<Received>();
        pushConsumer(filter, message -> inbox.add(received(message)));
        return () -> {
            var next = inbox.poll();
            if (next == null) Thread.sleep(20);
            return next == null ? List.of() : List.of(next);
        };
    }

    /** A consumer of the group of the check that is assigned the queue, at its first offset. */
    DefaultLitePullConsumer pullConsumer() throws Exception {
        var queues = remotingProducer().fetchPublishMessageQueues(alias());
        var consumer = new DefaultLitePullConsumer(context.name);
        consumer.setInstanceName(UUID.randomUUID().toString());
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.start();
        context.own(consumer::shutdown);
        consumer.assign(queues);
        return consumer;
    }

    static Received received(MessageExt message) {
        var headers = new TreeMap<>(message.getProperties());
        headers.keySet().removeAll(MessageConst.STRING_HASH_SET);
        headers.keySet().removeIf(Sides::isAdded);
        // this client gives null for an empty body
        var body = message.getBody() == null ? "" : new String(message.getBody(), UTF_8);
        var item = new Item(body, message.getKeys(), message.getTags(), headers);
        return new Received(item, message.getBornTimestamp());
    }

    Sender grpcSender() throws Exception {
        remotingProducer();
        var producer = context.own(GRPC.newProducerBuilder().setClientConfiguration(grpc()).setTopics(alias()).build());
        return item -> {
            var message = GRPC.newMessageBuilder().setTopic(alias()).setBody(bytes(item.body()));
            if (item.key() != null) message.setKeys(item.key());
            if (item.tag() != null) message.setTag(item.tag());
            item.headers().forEach(message::addProperty);
            producer.send(message.build());
        };
    }

    /** A simple consumer. Its group starts at the end of the topic. */
    Receiver grpcReceiver(Filter filter) throws Exception {
        remotingProducer();
        var type = filter.isSql() ? FilterExpressionType.SQL92 : FilterExpressionType.TAG;
        var consumer =
                GRPC.newSimpleConsumerBuilder()
                        .setClientConfiguration(grpc())
                        .setConsumerGroup(context.name)
                        .setAwaitDuration(Duration.ofSeconds(1))
                        .setSubscriptionExpressions(Map.of(alias(), new FilterExpression(filter.expression(), type)))
                        .build();
        context.own(consumer);
        Receiver receiver =
                () -> {
                    var all = new ArrayList<Received>();
                    for (var view : consumer.receive(32, Duration.ofMinutes(5))) {
                        var headers = new TreeMap<>(view.getProperties());
                        headers.keySet().removeIf(Sides::isAdded);
                        var key = view.getKeys().isEmpty() ? null : String.join(" ", view.getKeys());
                        var item = new Item(UTF_8.decode(view.getBody()).toString(), key, view.getTag().orElse(null), headers);
                        all.add(new Received(item, view.getBornTimestamp()));
                        consumer.ack(view);
                    }
                    return all;
                };
        Expect.equal("messages at the start", List.of(), receiver.poll());
        return receiver;
    }

    /** Properties that a RocketMQ consumer gets besides those of the producer. Those of the checks are in lower case. */
    private static boolean isAdded(String name) {
        return !name.matches("[a-z]+");
    }

    private static ClientConfiguration grpc() {
        return ClientConfiguration.newBuilder()
                .setEndpoints(System.getenv("GRPC_ENDPOINTS"))
                .enableSsl(false)
                .setRequestTimeout(Duration.ofSeconds(30))
                .build();
    }

    private void awaitRoute(Callable<List<MessageQueue>> queues) throws InterruptedException {
        Expect.eventually("queues of " + alias(), 1, () -> queues.call().size());
    }
}
