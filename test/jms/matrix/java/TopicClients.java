package interop;

import static interop.MatrixChecks.*;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;

import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.rocketmq.client.apis.*;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;

/** The clients of RocketMQ and Kafka. */
final class TopicClients {
    static Sender remoting(Consumer<Item> inbox) throws Exception {
        var producer = new DefaultMQProducer("remoting");
        producer.start();
        var consumer = new DefaultLitePullConsumer("remoting");
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.start();
        consumer.assign(consumer.fetchMessageQueues(TOPIC));
        repeat(() -> consumer.poll().forEach(got -> inbox.accept(new Item(new String(got.getBody(), UTF_8), got.getKeys(), got.getUserProperty(HEADER)))));
        return item -> {
            var message = new Message(TOPIC, "", item.key(), item.body().getBytes(UTF_8));
            message.putUserProperty(HEADER, item.header());
            producer.send(message, Checks.WAIT_MS);
        };
    }

    static Sender grpc(Consumer<Item> inbox) throws Exception {
        var provider = ClientServiceProvider.loadService();
        var config = ClientConfiguration.newBuilder().setEndpoints("127.0.0.1:" + System.getenv("GRPC_PORT"))
            .enableSsl(false).setRequestTimeout(Duration.ofMillis(Checks.WAIT_MS)).build();
        var producer = provider.newProducerBuilder().setClientConfiguration(config).setTopics(TOPIC).build();
        var consumer = provider.newSimpleConsumerBuilder().setClientConfiguration(config).setConsumerGroup("grpc")
            .setAwaitDuration(Duration.ofSeconds(5)).setSubscriptionExpressions(Map.of(TOPIC, FilterExpression.SUB_ALL)).build();
        // a group begins where the queue ends at its first call
        consumer.receive(1, Duration.ofMinutes(10));
        repeat(() -> consumer.receive(32, Duration.ofMinutes(10)).forEach(got ->
            inbox.accept(new Item(UTF_8.decode(got.getBody()).toString(), String.join(" ", got.getKeys()), got.getProperties().get(HEADER)))));
        return item -> producer.send(provider.newMessageBuilder().setTopic(TOPIC).setKeys(item.key())
            .addProperty(HEADER, item.header()).setBody(item.body().getBytes(UTF_8)).build());
    }

    static Sender kafka(Consumer<Item> inbox) {
        Map<String, Object> config = Map.of("bootstrap.servers", "127.0.0.1:" + System.getenv("KAFKA_PORT"));
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.assign(List.of(new TopicPartition(TOPIC, 0)));
        consumer.seekToBeginning(List.of());
        repeat(() -> consumer.poll(Duration.ofSeconds(5)).forEach(got ->
            inbox.accept(new Item(got.value(), got.key(), new String(got.headers().lastHeader(HEADER).value(), UTF_8)))));
        return item -> {
            var record = new ProducerRecord<>(TOPIC, item.key(), item.body());
            record.headers().add(HEADER, item.header().getBytes(UTF_8));
            producer.send(record);
        };
    }
}
