package interop;

import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.LitePushConsumer;
import org.apache.rocketmq.client.apis.consumer.LiteSimpleConsumer;
import org.apache.rocketmq.client.apis.consumer.MessageListener;
import org.apache.rocketmq.client.apis.consumer.PushConsumer;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.TransactionChecker;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;
import org.apache.rocketmq.common.TopicConfig;
import org.apache.rocketmq.remoting.protocol.subscription.CustomizedRetryPolicy;
import org.apache.rocketmq.remoting.protocol.subscription.GroupRetryPolicyType;

import java.io.Closeable;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.LongStream;

/** gRPC clients for a topic and a group. They are closed at the end of their check. */
record GrpcClients(
        Context context, String topic, String group, String accessKey, String secretKey) {
    static final String ENDPOINTS = System.getenv("GRPC_ENDPOINTS");
    static final boolean USES_TLS = Boolean.parseBoolean(System.getenv("GRPC_TLS"));
    static final boolean HAS_PROXY = "proxy".equals(System.getenv("GRPC_SERVER"));
    static final Duration INVISIBLE = Duration.ofMinutes(5);

    /** Groups allow two retries, after these pauses. */
    static final List<Long> BACKOFF_MS = List.of(1000L, 3000L);

    private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();

    /**
     * Creates a topic of this message type and a group on all brokers. The group of a FIFO topic is
     * orderly.
     */
    static GrpcClients of(Context context, String type) throws Exception {
        var clients = named(context, "t", "g");
        clients.createTopic(type);
        clients.createGroup(type.equals("FIFO"), BACKOFF_MS.size());
        return clients;
    }

    /** Creates a parent of lite topics, and an orderly group for them with further attributes. */
    static GrpcClients ofLite(Context context, Map<String, String> further) throws Exception {
        var clients = named(context, "t", "g");
        var attributes = new HashMap<>(further);
        attributes.put("+lite.bind.topic", clients.topic);
        clients.createTopic("LITE");
        clients.createGroup(true, BACKOFF_MS.size(), attributes);
        return clients;
    }

    /** Creates nothing. */
    static GrpcClients named(Context context, String topicStem, String groupStem) {
        return new GrpcClients(
                context,
                name(context, topicStem),
                name(context, groupStem),
                System.getProperty("interop.accessKey"),
                System.getProperty("interop.secretKey"));
    }

    static String name(Context context, String stem) {
        return context.name(stem) + System.getenv("GRPC_SUFFIX");
    }

    static String text(MessageView message) {
        return StandardCharsets.UTF_8.decode(message.getBody()).toString();
    }

    /** Sorted, for comparisons. */
    static List<String> texts(List<MessageView> messages) {
        return messages.stream().map(GrpcClients::text).sorted().toList();
    }

    /** Receives until there are this many messages, and fails if there are more. */
    static List<MessageView> receive(SimpleConsumer consumer, int count) throws ClientException {
        long deadline = System.nanoTime() + Expect.SECONDS_MAX * 1_000_000_000L;
        var messages = new ArrayList<MessageView>();
        while (messages.size() < count && System.nanoTime() < deadline)
            messages.addAll(consumer.receive(32, INVISIBLE));
        Expect.that(
                messages.size() == count,
                () ->
                        "expected "
                                + count
                                + " messages, got "
                                + messages.size()
                                + ": "
                                + cut(texts(messages)));
        return messages;
    }

    /** Checks that the action fails, and that the reason or one of its causes has this text. */
    static void refusedWith(String expected, Expect.Action action) {
        var reasons = new StringBuilder();
        try {
            action.run();
        } catch (Exception refusal) {
            for (Throwable each = refusal; each != null; each = each.getCause())
                reasons.append(each);
        }
        Expect.that(
                reasons.toString().contains(expected),
                () -> "expected a refusal with '" + expected + "', got '" + reasons + "'");
    }

    /** Waits until all masters have registered. @return their addresses */
    static List<String> brokers() throws Exception {
        Expect.eventually(
                "masters", Integer.getInteger("interop.brokerCount", 1), () -> masters().size());
        return masters();
    }

    private static List<String> masters() throws Exception {
        var brokers = Admins.admin().examineBrokerClusterInfo().getBrokerAddrTable().values();
        return brokers.stream()
                .map(each -> each.getBrokerAddrs().get(0L))
                .filter(Objects::nonNull)
                .toList();
    }

    GrpcClients as(String user, String secret) {
        return new GrpcClients(context, topic, group, user, secret);
    }

    /**
     * The same topic with a new group. It allows many retries, because dead letters keep their
     * count.
     */
    GrpcClients withGroup(String stem) throws Exception {
        var other = new GrpcClients(context, topic, name(context, stem), accessKey, secretKey);
        other.createGroup(false, 16);
        return other;
    }

    /** Creates a normal topic and a group with exactly these names. */
    GrpcClients withNames(String topicName, String groupName) throws Exception {
        var other = new GrpcClients(context, topicName, groupName, accessKey, secretKey);
        other.createTopic("NORMAL");
        other.createGroup(false, 16);
        return other;
    }

    void createTopic(String type) throws Exception {
        var config = new TopicConfig(topic, 2, 2, 6);
        config.setAttributes(Map.of("+message.type", type));
        var brokers = brokers();
        for (var broker : brokers) Admins.admin().createAndUpdateTopicConfig(broker, config);
        Expect.eventually(
                "brokers in the route of " + topic,
                brokers.size(),
                () -> Admins.admin().examineTopicRouteInfo(topic).getQueueDatas().size());
    }

    private void createGroup(boolean isOrderly, int retryCountMax) throws Exception {
        createGroup(isOrderly, retryCountMax, Map.of());
    }

    private void createGroup(boolean isOrderly, int retryCountMax, Map<String, String> attributes)
            throws Exception {
        var config = Versions.group(group, retryCountMax);
        config.setAttributes(attributes);
        config.setConsumeMessageOrderly(isOrderly);
        var next = LongStream.range(0, 18).map(at -> BACKOFF_MS.get(at < 1 ? 0 : 1));
        config.getGroupRetryPolicy().setType(GroupRetryPolicyType.CUSTOMIZED);
        config.getGroupRetryPolicy()
                .setCustomizedRetryPolicy(new CustomizedRetryPolicy(next.toArray()));
        for (var broker : brokers())
            Admins.admin().createAndUpdateSubscriptionGroupConfig(broker, config);
    }

    MessageBuilder message(String text) {
        return PROVIDER.newMessageBuilder()
                .setTopic(topic)
                .setBody(text.getBytes(StandardCharsets.UTF_8));
    }

    Producer producer() throws ClientException {
        return producer(message -> TransactionResolution.UNKNOWN);
    }

    Producer producer(TransactionChecker checker) throws ClientException {
        return owned(
                PROVIDER.newProducerBuilder()
                        .setClientConfiguration(configuration())
                        .setTopics(topic)
                        .setTransactionChecker(checker)
                        .build());
    }

    SimpleConsumer simpleConsumer() throws ClientException {
        return simpleConsumer(FilterExpression.SUB_ALL);
    }

    SimpleConsumer simpleConsumer(FilterExpression filter) throws ClientException {
        return owned(
                PROVIDER.newSimpleConsumerBuilder()
                        .setClientConfiguration(configuration())
                        .setConsumerGroup(group)
                        .setSubscriptionExpressions(Map.of(topic, filter))
                        .setAwaitDuration(Duration.ofSeconds(5))
                        .build());
    }

    PushConsumer push(MessageListener listener) throws ClientException {
        return push(FilterExpression.SUB_ALL, listener);
    }

    PushConsumer push(FilterExpression filter, MessageListener listener) throws ClientException {
        return owned(
                PROVIDER.newPushConsumerBuilder()
                        .setClientConfiguration(configuration())
                        .setConsumerGroup(group)
                        .setSubscriptionExpressions(Map.of(topic, filter))
                        .setConsumptionThreadCount(4)
                        .setMessageListener(listener)
                        .build());
    }

    LitePushConsumer litePush(MessageListener listener) throws ClientException {
        return owned(
                PROVIDER.newLitePushConsumerBuilder()
                        .setClientConfiguration(configuration())
                        .setConsumerGroup(group)
                        .bindTopic(topic)
                        .setConsumptionThreadCount(4)
                        .setMessageListener(listener)
                        .build());
    }

    LiteSimpleConsumer liteSimple() throws ClientException {
        return owned(
                PROVIDER.newLiteSimpleConsumerBuilder()
                        .setClientConfiguration(configuration())
                        .setConsumerGroup(group)
                        .bindTopic(topic)
                        .setAwaitDuration(Duration.ofSeconds(5))
                        .build());
    }

    private <T extends Closeable> T owned(T client) {
        context.atEnd(
                () -> {
                    try {
                        client.close();
                    } catch (IOException e) {
                        throw new UncheckedIOException(e);
                    }
                });
        return client;
    }

    private ClientConfiguration configuration() {
        var builder =
                ClientConfiguration.newBuilder()
                        .setEndpoints(ENDPOINTS)
                        .enableSsl(USES_TLS)
                        .setRequestTimeout(Duration.ofSeconds(30));
        if (accessKey != null)
            builder.setCredentialProvider(
                    new StaticSessionCredentialsProvider(accessKey, secretKey));
        return builder.build();
    }

    private static String cut(List<String> texts) {
        var all = texts.toString();
        return all.substring(0, Math.min(all.length(), 300));
    }
}
