package interop;

import static interop.Check.together;
import static interop.ProducerChecks.bytes;
import static interop.ProducerChecks.header;
import static interop.ProducerChecks.record;
import static interop.ProducerChecks.shown;
import static interop.Records.*;

import interop.Sides.Filter;
import interop.Sides.Item;
import interop.Sides.Received;
import interop.Sides.Receiver;
import interop.Sides.Sender;

import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.InconsistentGroupProtocolException;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.Headers;
import org.apache.rocketmq.common.compression.CompressionType;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.stream.Stream;

/** Kafka's and RocketMQ's clients on the same topics and groups. */
public final class PairChecks {
    private enum Protocol {
        KAFKA,
        REMOTING,
        GRPC;

        Sender sender(Sides sides) throws Exception {
            return this == KAFKA ? sides.kafkaSender() : this == REMOTING ? sides.remotingSender() : sides.grpcSender();
        }

        Receiver receiver(Sides sides, Filter filter) throws Exception {
            if (this == KAFKA) return sides.kafkaReceiver();
            return this == REMOTING ? sides.remotingReceiver(filter) : sides.grpcReceiver(filter);
        }
    }

    public static void main(String[] names) throws Exception {
        System.setProperty("rocketmq.client.rebalance.waitInterval", "1000");
        var kafka = Protocol.KAFKA;
        var remoting = Protocol.REMOTING;
        var grpc = Protocol.GRPC;
        var bySql = new Filter("size > 5 AND region = 'eu'", true);
        var byTag = new Filter("large-eu", false);
        Main.run(
                List.of(
                        together("group-changes-protocol", PairChecks::changeOfProtocol),
                        together("group-refused-to-rocketmq", PairChecks::refusedToRocketmq),
                        together("kafka-to-kafka", context -> pair(context, kafka, kafka)),
                        together("kafka-to-remoting", context -> pair(context, kafka, remoting)),
                        together("kafka-to-grpc", context -> pair(context, kafka, grpc)),
                        together("remoting-to-kafka", context -> pair(context, remoting, kafka)),
                        together("remoting-to-remoting", context -> pair(context, remoting, remoting)),
                        together("remoting-to-grpc", context -> pair(context, remoting, grpc)),
                        together("grpc-to-kafka", context -> pair(context, grpc, kafka)),
                        together("grpc-to-remoting", context -> pair(context, grpc, remoting)),
                        together("grpc-to-grpc", context -> pair(context, grpc, grpc)),
                        together("tag-filter-remoting", context -> filtered(context, remoting, byTag)),
                        together("tag-filter-grpc", context -> filtered(context, grpc, byTag)),
                        together("sql-filter-remoting", context -> filtered(context, remoting, bySql)),
                        together("sql-filter-grpc", context -> filtered(context, grpc, bySql)),
                        together("aborted-remoting", context -> aborted(context, remoting)),
                        together("aborted-grpc", context -> aborted(context, grpc)),
                        together("nulls-and-time-remoting", context -> nullsAndTime(context, remoting)),
                        together("nulls-and-time-grpc", context -> nullsAndTime(context, grpc)),
                        together("compressed-bodies", PairChecks::compressedBodies),
                        together("rocketmq-batch-and-delay", PairChecks::batchAndDelay),
                        together("there-and-back", PairChecks::thereAndBack),
                        together("retry", PairChecks::retry)),
                List.of(names));
    }

    /** The topic has dots, so RocketMQ's clients use its alias. */
    private static void pair(Context context, Protocol from, Protocol to) throws Exception {
        var topic = "pair.of." + context.name;
        Context.create(Admins.admin(), topic, 1);
        var sides = new Sides(context, topic);
        var receiver = to.receiver(sides, Filter.NONE);
        var sender = from.sender(sides);
        var items =
                List.of(
                        new Item("body ü 值", "order-1", "paid", Map.of("region", "eu", "note", "two words ü")),
                        new Item("only a body"),
                        new Item("\u0000\u0001\u0002" + "long ".repeat(20_000), "k", null, Map.of()));
        long before = System.currentTimeMillis();
        for (var item : items) sender.send(item);
        long after = System.currentTimeMillis();
        var received = receiver.take(items.size());
        var stored = sides.kafkaReceiver().take(items.size());
        for (int at = 0; at < items.size(); at++) {
            var got = received.get(at);
            var sent = items.get(at);
            Expect.that(sent.equals(got.item()), () -> "expected %.200s, got %.200s".formatted(sent, got));
            Expect.between("born time", before, after, got.bornMs());
            Expect.equal("born time for Kafka", got.bornMs(), stored.get(at).bornMs());
        }
    }

    private static void filtered(Context context, Protocol to, Filter filter) throws Exception {
        var sides = sidesOf(context);
        var receiver = to.receiver(sides, filter);
        var sender = sides.kafkaSender();
        sender.send(new Item("small", null, "small-eu", Map.of("size", "3", "region", "eu")));
        sender.send(new Item("first", null, "large-eu", Map.of("size", "10", "region", "eu")));
        sender.send(new Item("elsewhere", null, "large-us", Map.of("size", "10", "region", "us")));
        sender.send(new Item("bare"));
        sender.send(new Item("last", null, "large-eu", Map.of("size", "6", "region", "eu")));
        receiver.expect("first", "last");
    }

    /** RocketMQ's consumers get neither markers nor what is aborted or still open. */
    private static void aborted(Context context, Protocol to) throws Exception {
        var partition = context.topic(1);
        var receiver = to.receiver(new Sides(context, context.name), Filter.NONE);
        var producer = context.transactional(context.name);
        producer.beginTransaction();
        send(producer, partition, "a");
        producer.commitTransaction();
        producer.beginTransaction();
        send(producer, partition, numbered("aborted", 100));
        producer.abortTransaction();
        producer.beginTransaction();
        send(producer, partition, "b");
        receiver.expect("a");
        Expect.equal("messages before the commit", List.of(), receiver.poll());
        producer.commitTransaction();
        send(context.producer(), partition, "c");
        receiver.expect("b", "c");
    }

    /** A null value is an empty body. Headers with RocketMQ's names do not delay or hide a message. */
    private static void nullsAndTime(Context context, Protocol to) throws Exception {
        var receiver = to.receiver(sidesOf(context), Filter.NONE);
        var producer = context.producer();
        producer.send(new ProducerRecord<>(context.name, 0, 1_500_000_000_123L, "gone", (String) null));
        var system = List.of(header("TIMER_DELAY_SEC", bytes("9999")), header("TRAN_MSG", bytes("true")));
        producer.send(new ProducerRecord<>(context.name, 0, 1000L, null, "now", system));
        var expected =
                List.of(new Received(new Item("", "gone", null, Map.of()), 1_500_000_000_123L), new Received(new Item("now"), 1000));
        Expect.equal("messages", expected, receiver.take(2));
    }

    private static void compressedBodies(Context context) throws Exception {
        var sides = sidesOf(context);
        var producer = sides.remotingProducer();
        var bodies = new ArrayList<String>();
        for (var type : CompressionType.values()) {
            bodies.add((type + " ").repeat(50_000));
            producer.setCompressType(type);
            producer.send(new Message(context.name, bytes(bodies.get(bodies.size() - 1))));
        }
        var received = sides.kafkaReceiver().take(bodies.size()).stream().map(each -> each.item().body()).toList();
        Expect.that(bodies.equals(received), () -> "the bodies differ: %.200s".formatted(received));
    }

    private static void batchAndDelay(Context context) throws Exception {
        var sides = sidesOf(context);
        var producer = sides.remotingProducer();
        producer.send(List.of(new Message(context.name, bytes("a")), new Message(context.name, bytes("b"))));
        var delayed = new Message(context.name, bytes("later"));
        delayed.setDelayTimeLevel(1);
        producer.send(delayed);
        var items = sides.kafkaReceiver().take(3).stream().map(Received::item).toList();
        Expect.equal("records", List.of(new Item("a"), new Item("b"), new Item("later")), items);
    }

    /** A RocketMQ program sends on what it has received, with all properties. */
    private static void thereAndBack(Context context) throws Exception {
        var partition = context.topic(1);
        var sides = new Sides(context, context.name);
        var binary = new byte[] {0, 1, 2, -1};
        var records =
                List.of(
                        record(context, binary, binary, header("twice", binary), header("twice", null), header("a", bytes("1"))),
                        record(context, bytes("two words"), bytes("v"), header("z", bytes("1")), header("a", bytes("2"))),
                        record(context, null, bytes("v"), header("large", ProducerChecks.random(50_000))));
        var producer = context.byteProducer("transactional.id=" + context.name);
        producer.initTransactions();
        producer.beginTransaction();
        records.forEach(producer::send);
        producer.commitTransaction();

        var consumer = sides.pullConsumer();
        var messages = new ArrayList<MessageExt>();
        Expect.eventually("messages", 3, () -> messages.addAll(consumer.poll(100)) ? messages.size() : 0);
        consumer.shutdown();
        var forwarder = sides.remotingProducer();
        for (var message : messages) forwarder.send(message);

        var copies = take(context.byteReader(partition), 6).subList(3, 6);
        for (int at = 0; at < 3; at++) {
            Expect.equal("key", shown(records.get(at).key()), shown(copies.get(at).key()));
            Expect.equal("value", shown(records.get(at).value()), shown(copies.get(at).value()));
            Expect.equal("headers", byName(records.get(at).headers()), byName(copies.get(at).headers()));
        }
        // the copies have not opened a transaction
        take(context.reader(partition, "isolation.level=read_committed"), 6);
    }

    /** RocketMQ's client has properties in a hash map, so only headers of the same name keep their order. */
    private static List<String> byName(Headers headers) {
        return shown(Stream.of(headers.toArray()).sorted(Comparator.comparing(Header::key)).toArray(Header[]::new));
    }

    private static void retry(Context context) throws Exception {
        var partition = context.topic(1);
        var producer = context.transactional(context.name);
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(context.name, 0, "k", "v", List.of(header("region", bytes("eu")))));
        producer.commitTransaction();
        var seen = new CopyOnWriteArrayList<Item>();
        new Sides(context, context.name)
                .pushConsumer(Filter.NONE, message -> seen.add(Sides.received(message).item()) && seen.size() > 1);
        var item = new Item("v", "k", null, Map.of("region", "eu"));
        Expect.eventually("deliveries", List.of(item, item), () -> seen);
        expect(context.reader(partition), "v");
    }

    /** From Kafka to RocketMQ and back. */
    private static void changeOfProtocol(Context context) throws Exception {
        var partition = context.topic(1);
        var producer = context.producer();
        send(producer, partition, "a", "b", "c");
        var first = context.subscriber();
        expect(first, "a", "b", "c");
        first.commitSync(Map.of(partition, new OffsetAndMetadata(2)));
        first.close();

        send(producer, partition, "d");
        var bodies = new CopyOnWriteArrayList<String>();
        var second = new Sides(context, context.name).pushConsumer(Filter.NONE, message -> bodies.add(new String(message.getBody())));
        Expect.eventually("bodies", List.of("c", "d"), () -> bodies);
        var intruder = context.subscriber();
        refused(InconsistentGroupProtocolException.class, () -> take(intruder, 1));
        intruder.close();
        second.shutdown();
        Expect.eventually("offset", 4L, () -> AdminChecks.committed(context.name).get(partition).offset());

        send(producer, partition, "e");
        expect(context.subscriber(), "e");
    }

    /** A RocketMQ consumer gets nothing until the Kafka member has left, and then continues after it. */
    private static void refusedToRocketmq(Context context) throws Exception {
        var partition = context.topic(1);
        var producer = context.producer();
        send(producer, partition, "a");
        var member = context.subscriber();
        expect(member, "a");
        var bodies = new CopyOnWriteArrayList<String>();
        new Sides(context, context.name).pushConsumer(Filter.NONE, message -> bodies.add(new String(message.getBody())));
        send(producer, partition, "b");
        expect(member, "b");
        Expect.equal("further records", 0, member.poll(Duration.ofSeconds(2)).count());
        Expect.equal("bodies", List.of(), bodies);
        member.commitSync();
        member.close();

        send(producer, partition, "c");
        Expect.eventually("bodies", List.of("c"), () -> bodies);
    }

    private static Sides sidesOf(Context context) throws Exception {
        return new Sides(context, context.topic(1).topic());
    }

    private PairChecks() {}
}
