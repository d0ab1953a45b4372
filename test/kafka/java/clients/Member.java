package interop;

import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;

import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;
import java.util.concurrent.CopyOnWriteArrayList;

/** A member of the group of a check, which polls in its own thread. It commits automatically. */
final class Member implements AutoCloseable, ConsumerRebalanceListener {
    final Set<Integer> partitions = new ConcurrentSkipListSet<>();
    final List<Integer> revoked = new CopyOnWriteArrayList<>();
    final List<String> values = new CopyOnWriteArrayList<>();
    volatile int generation;
    volatile RuntimeException failure;

    private volatile boolean isClosed;
    private final Thread thread;

    Member(Context context, String... settings) {
        var eager = Context.with(settings, "enable.auto.commit=true");
        if (!List.of(settings).contains(ConsumerProtocolChecks.PROTOCOL))
            eager = Context.with(eager, "heartbeat.interval.ms=300");
        var consumer = context.consumer(context.inGroup(eager));
        consumer.subscribe(List.of(context.name), this);
        thread = new Thread(() -> poll(consumer));
        thread.start();
        context.own(this);
    }

    private void poll(KafkaConsumer<String, String> consumer) {
        try (consumer) {
            while (!isClosed) {
                consumer.poll(Records.POLL).forEach(record -> values.add(record.value()));
                generation = consumer.groupMetadata().generationId();
            }
        } catch (RuntimeException thrown) {
            failure = thrown;
        }
    }

    /** Waits until the member has this many partitions. */
    Member having(int count) throws InterruptedException {
        Expect.eventually("partitions of a member", count, () -> failure == null ? partitions.size() : failure);
        return this;
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> assigned) {
        for (var each : assigned) partitions.add(each.partition());
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> taken) {
        for (var each : taken) {
            revoked.add(each.partition());
            partitions.remove(each.partition());
        }
    }

    @Override
    public void close() throws InterruptedException {
        isClosed = true;
        thread.join();
    }
}
