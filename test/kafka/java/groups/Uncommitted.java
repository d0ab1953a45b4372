package interop;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;

/** Runs three consumers that never commit, each in a group of its own. Arguments: servers, topic, and classic, consumer or share. */
public final class Uncommitted {
    public static void main(String[] args) throws Exception {
        for (var role : List.of("hangs", "reads", "late")) {
            var poll = subscribe(args[0], args[1], args[2], role);
            new Thread(() -> {
                while (poll.apply(Duration.ofMillis(100)).isEmpty() || !role.equals("hangs")) continue;
                while (true) LockSupport.park();
            }).start();
        }
    }

    private static Function<Duration, ConsumerRecords<String, String>> subscribe(
            String servers, String topic, String protocol, String role) throws Exception {
        var group = topic + "-" + role;
        var start = role.equals("late") ? "latest" : "earliest";
        var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", servers, "client.id", "app-" + role));
        var text = new StringDeserializer();
        if (protocol.equals("share")) {
            var change = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", start), AlterConfigOp.OpType.SET);
            try (var admin = Admin.create(settings)) {
                admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), List.of(change))).all().get();
            }
            settings.put("group.id", group);
            var consumer = new KafkaShareConsumer<>(settings, text, text);
            consumer.subscribe(List.of(topic));
            return consumer::poll;
        }
        settings.putAll(Map.of("group.id", group, "group.protocol", protocol, "auto.offset.reset", start, "enable.auto.commit", false));
        var consumer = new KafkaConsumer<>(settings, text, text);
        consumer.subscribe(List.of(topic));
        return consumer::poll;
    }
}
