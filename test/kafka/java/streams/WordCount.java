import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.CloseOptions;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

import java.util.List;
import java.util.Properties;

/**
 * Counts the words of the topic NAME.lines into NAME.counts, until it gets SIGTERM.
 * Arguments: BOOTSTRAP NAME GUARANTEE STATE_DIR
 */
public final class WordCount {
    public static void main(String[] args) {
        var name = args[1];
        var settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("application.id", name);
        settings.put("processing.guarantee", args[2]);
        settings.put("state.dir", args[3]);
        settings.put("commit.interval.ms", "200");
        settings.put("repartition.purge.interval.ms", "200");

        var text = Serdes.String();
        var builder = new StreamsBuilder();
        builder.stream(name + ".lines", Consumed.with(text, text))
                .flatMapValues(line -> List.of(line.split(" ")))
                .groupBy((key, word) -> word, Grouped.with(text, text))
                .count(Materialized.as("counts"))
                .toStream()
                .mapValues(count -> count.toString())
                .to(name + ".counts", Produced.with(text, text));

        var streams = new KafkaStreams(builder.build(), settings);
        streams.setStateListener(
                (state, before) -> {
                    if (state == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
                });
        // the next start then need not wait for the end of this session
        var leaving = CloseOptions.groupMembershipOperation(CloseOptions.GroupMembershipOperation.LEAVE_GROUP);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(leaving)));
        streams.start();
    }
}
