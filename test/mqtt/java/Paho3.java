package interop;

import static interop.Checks.*;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;

import org.eclipse.paho.client.mqttv3.*;
import org.eclipse.paho.client.mqttv3.persist.MemoryPersistence;

/** A client for MQTT 3.1 or 3.1.1 with a persistent session. It subscribes to its name. */
final class Paho3 {
    private final BlockingQueue<MqttMessage> messages = new LinkedBlockingQueue<>();
    private final MqttClient client;

    private Paho3(String name, String url, int level) throws Exception {
        var options = new MqttConnectOptions();
        options.setMqttVersion(level);
        options.setCleanSession(false);
        options.setAutomaticReconnect(true);
        options.setMaxReconnectDelay(1000);
        client = new MqttClient(url, name, new MemoryPersistence());
        client.connect(options);
        client.subscribe(name, 2, (topic, message) -> messages.add(message));
    }

    static void echoes(String name, String url, int level) throws Exception {
        var device = new Paho3(name, url, level);
        for (int qos = 0; qos <= 2; qos++) {
            byte[] payload = "x".repeat(qos * 40_000).getBytes();
            device.client.publish(name, payload, qos, false);
            var message = next(device.messages);
            equal(message.getPayload(), payload);
            equal(message.getQos(), qos);
        }
        device.client.disconnect(1);
    }

    /** The client does not subscribe again, so the broker must have kept the session. */
    static void reconnects(String name) throws Exception {
        var device = new Paho3(name, URL, 4);
        Control.kill();
        new Paho3(name + "-sender", URL, 4).client.publish(name, "after".getBytes(), 2, false);
        equal(next(device.messages).toString(), "after");
    }
}
