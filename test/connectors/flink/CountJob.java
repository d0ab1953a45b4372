import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Properties;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.restartstrategy.RestartStrategies;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.common.typeinfo.TypeInformation;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.rocketmq.legacy.RocketMQConfig;
import org.apache.flink.connector.rocketmq.legacy.RocketMQSink;
import org.apache.flink.connector.rocketmq.source.RocketMQSource;
import org.apache.flink.connector.rocketmq.source.RocketMQSourceOptions;
import org.apache.flink.connector.rocketmq.source.enumerator.offset.OffsetsSelector;
import org.apache.flink.connector.rocketmq.source.reader.MessageView;
import org.apache.flink.connector.rocketmq.source.reader.deserializer.RocketMQDeserializationSchema;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.Collector;
import org.apache.rocketmq.common.message.Message;

/**
 * Numbers the messages of each key: `key|text` in the topic clicks becomes `number|key|text` in counts.
 * Arguments: NameServer, folder for checkpoints, and optionally the checkpoint to continue from.
 */
public class CountJob {
  public static void main(String[] args) throws Exception {
    String namesrv = args[0];
    String secret = "change-me";
    Configuration settings = new Configuration();
    settings.setString("state.checkpoints.dir", args[1]);
    settings.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
    if (args.length > 2) settings.setString("execution.savepoint.path", args[2]);
    StreamExecutionEnvironment env = StreamExecutionEnvironment.createLocalEnvironment(2, settings);

    env.enableCheckpointing(3000);
    env.setRestartStrategy(RestartStrategies.fixedDelayRestart(Integer.MAX_VALUE, 3000));

    RocketMQSource<String> source = RocketMQSource.<String>builder()
        .setEndpoints(namesrv)
        .setGroupId("flink")
        .setTopics("clicks")
        .setMinOffsets(OffsetsSelector.earliest())
        .setConfig(RocketMQSourceOptions.OPTIONAL_ACCESS_KEY, "flink")
        .setConfig(RocketMQSourceOptions.OPTIONAL_SECRET_KEY, secret)
        .setDeserializer(new BodyAsText())
        .build();

    Properties producer = new Properties();
    producer.setProperty(RocketMQConfig.NAME_SERVER_ADDR, namesrv);
    producer.setProperty(RocketMQConfig.ACCESS_KEY, "flink");
    producer.setProperty(RocketMQConfig.SECRET_KEY, secret);
    RocketMQSink sink = new RocketMQSink(producer).withBatchFlushOnCheckpoint(true);

    env.fromSource(source, WatermarkStrategy.noWatermarks(), "clicks")
        .keyBy(text -> text.substring(0, text.indexOf('|')))
        .map(new Count())
        .map(text -> new Message("counts", text.getBytes(UTF_8)))
        .addSink(sink);
    env.execute("count");
  }

  static class BodyAsText implements RocketMQDeserializationSchema<String> {
    @Override
    public void deserialize(MessageView message, Collector<String> out) {
      out.collect(new String(message.getBody(), UTF_8));
    }

    @Override
    public TypeInformation<String> getProducedType() {
      return Types.STRING;
    }
  }

  static class Count extends RichMapFunction<String, String> {
    private transient ValueState<Integer> count;

    @Override
    public void open(Configuration unused) {
      count = getRuntimeContext().getState(new ValueStateDescriptor<>("count", Types.INT));
    }

    @Override
    public String map(String text) throws Exception {
      int number = count.value() == null ? 1 : count.value() + 1;
      count.update(number);
      return number + "|" + text;
    }
  }
}
