import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/** Counts the numbers of each key, exactly once. Its transactions have offsets and three topics. Argument: BOOTSTRAP */
public final class StreamsTally {
    public static void main(String[] args) {
        var builder = new StreamsBuilder();
        builder.<String, String>stream(Tally.INPUT)
                .groupBy((none, number) -> Tally.keyOf(number))
                .aggregate(() -> "- - 0", (key, number, last) -> number + " " + key + " " + (Integer.parseInt(last.split(" ")[2]) + 1),
                        Materialized.<String, String>as(Stores.inMemoryKeyValueStore("counts")).withCachingDisabled())
                .toStream()
                .to("streams");
        var text = Serdes.StringSerde.class.getName();
        var streams = new KafkaStreams(builder.build(), Tally.settings(args[0], "application.id", "streams", "state.dir", "state",
                "processing.guarantee", "exactly_once_v2", "commit.interval.ms", "300", "num.stream.threads", "2",
                "session.timeout.ms", "10000", "default.key.serde", text, "default.value.serde", text));
        streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
        streams.start();
    }
}
