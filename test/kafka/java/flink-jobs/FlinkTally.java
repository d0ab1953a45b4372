import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Counts the numbers of each key, exactly once. Argument: BOOTSTRAP */
public final class FlinkTally extends RichMapFunction<String, String> implements CheckpointListener {
    /** The job then fails, so that Flink resumes and aborts the transactions of its last run. */
    private static final int CHECKPOINTS_MAX = 30;
    private int checkpoints;

    public static void main(String[] args) throws Exception {
        var flink = StreamExecutionEnvironment.createLocalEnvironment(1, Configuration.fromMap(Map.of(
                "execution.checkpointing.interval", "500 ms", "restart-strategy.type", "fixed-delay",
                "restart-strategy.fixed-delay.attempts", "100000", "restart-strategy.fixed-delay.delay", "200 ms")));
        var text = new SimpleStringSchema();
        var source = KafkaSource.<String>builder().setProperties(Tally.settings(args[0], "group.id", "flink"))
                .setTopics(Tally.INPUT).setValueOnlyDeserializer(text).build();
        // Flink's default of an hour is above the limit of the broker, as with Kafka
        var sink = KafkaSink.<String>builder().setKafkaProducerConfig(Tally.settings(args[0], "transaction.timeout.ms", "900000"))
                .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix("flink")
                .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder().setTopic("flink")
                        .setKeySerializationSchema(text).setValueSerializationSchema(text).build())
                .build();
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), Tally.INPUT).keyBy(Tally::keyOf).map(new FlinkTally()).sinkTo(sink);
        flink.execute();
    }

    @Override
    public void notifyCheckpointComplete(long id) {
        checkpoints++;
    }

    @Override
    public String map(String number) throws Exception {
        if (checkpoints >= CHECKPOINTS_MAX) throw new IllegalStateException("a planned failure");
        var count = getRuntimeContext().getState(new ValueStateDescriptor<>("count", Integer.class));
        count.update(count.value() == null ? 1 : count.value() + 1);
        return number + " " + Tally.keyOf(number) + " " + count.value();
    }
}
