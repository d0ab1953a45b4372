import com.alibaba.otter.canal.connector.rocketmq.producer.CanalRocketMQProducer;
import com.alibaba.otter.canal.instance.core.CanalMQConfig;
import com.alibaba.otter.canal.instance.manager.CanalInstanceWithManager;
import com.alibaba.otter.canal.instance.manager.model.Canal;
import com.alibaba.otter.canal.instance.manager.model.CanalParameter;
import com.alibaba.otter.canal.parse.inbound.mysql.AbstractMysqlEventParser;
import com.alibaba.otter.canal.server.CanalMQStarter;
import com.alibaba.otter.canal.server.embedded.CanalServerWithEmbedded;
import java.io.FileReader;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Properties;

/**
 * Starts Canal's server with one instance and its RocketMQ output. Maven Central has both, but not the start
 * program of this version.
 */
public class CanalServer {
  private static final String INSTANCE = "shop";

  public static void main(String[] args) throws IOException {
    Properties instance = load("instance.properties");
    CanalServerWithEmbedded server = CanalServerWithEmbedded.instance();
    server.setCanalInstanceGenerator(name -> new Instance(instance));
    server.start();
    server.start(INSTANCE);
    CanalRocketMQProducer output = new CanalRocketMQProducer();
    output.init(load("canal.properties"));
    new CanalMQStarter(output).start(INSTANCE);
  }

  private static Properties load(String file) throws IOException {
    Properties settings = new Properties();
    try (FileReader reader = new FileReader(file)) {
      settings.load(reader);
    }
    return settings;
  }

  private static class Instance extends CanalInstanceWithManager {
    Instance(Properties settings) {
      super(sourceOf(settings), settings.getProperty("canal.instance.filter.regex"));
      ((AbstractMysqlEventParser) eventParser)
          .setFilterQueryDml(Boolean.parseBoolean(settings.getProperty("canal.instance.filter.query.dml")));
      mqConfig = new CanalMQConfig();
      mqConfig.setTopic(settings.getProperty("canal.mq.topic"));
      mqConfig.setPartitionsNum(Integer.valueOf(settings.getProperty("canal.mq.partitionsNum")));
      mqConfig.setPartitionHash(settings.getProperty("canal.mq.partitionHash"));
    }
  }

  /** The position in the binlog is kept in a file, as by default in Canal's distribution. */
  private static Canal sourceOf(Properties settings) {
    String[] address = settings.getProperty("canal.instance.master.address").split(":");
    CanalParameter source = new CanalParameter();
    source.setDbAddresses(List.of(new InetSocketAddress(address[0], Integer.parseInt(address[1]))));
    source.setDbUsername(settings.getProperty("canal.instance.dbUsername"));
    source.setDbPassword(settings.getProperty("canal.instance.dbPassword"));
    source.setSlaveId(2L);
    source.setDetectingEnable(false);
    source.setMetaMode(CanalParameter.MetaMode.LOCAL_FILE);
    source.setIndexMode(CanalParameter.IndexMode.MEMORY_META_FAILBACK);
    source.setDataDir("positions");
    Canal canal = new Canal();
    canal.setId(1L);
    canal.setName(INSTANCE);
    canal.setCanalParameter(source);
    return canal;
  }
}
