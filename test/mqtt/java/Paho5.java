package interop;

import static interop.Checks.*;

import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;

import org.eclipse.paho.mqttv5.client.*;
import org.eclipse.paho.mqttv5.client.persist.MemoryPersistence;
import org.eclipse.paho.mqttv5.common.*;
import org.eclipse.paho.mqttv5.common.packet.*;

/** A client for MQTT 5 with a persistent session. It uses topic aliases in both directions. */
final class Paho5 implements MqttCallback {
    private record Arrival(String topic, MqttMessage message) {}

    private final BlockingQueue<Arrival> arrivals = new LinkedBlockingQueue<>();
    private final BlockingQueue<Integer> disconnects = new LinkedBlockingQueue<>();
    private final MqttClient client;
    private final boolean isResumed;

    private Paho5(String name, String url) throws Exception {
        var options = new MqttConnectionOptions();
        options.setCleanStart(false);
        options.setSessionExpiryInterval(600L);
        options.setTopicAliasMaximum(5);
        client = new MqttClient(url, name, new MemoryPersistence());
        client.setCallback(this);
        isResumed = client.connectWithResult(options).getSessionPresent();
    }

    static void echoes(String name, String url) throws Exception {
        var device = new Paho5(name, url);
        device.client.subscribe(name, 2);
        for (int qos = 0; qos <= 2; qos++) {
            byte[] payload = "x".repeat(qos * 40_000).getBytes();
            var properties = new MqttProperties();
            properties.setCorrelationData(new byte[] {0, -1});
            properties.setUserProperties(List.of(new UserProperty("b", "1"), new UserProperty("a", "2")));
            device.client.publish(name, new MqttMessage(payload, qos, false, properties));
            var arrival = next(device.arrivals);
            equal(arrival.topic, name);
            equal(arrival.message.getPayload(), payload);
            equal(arrival.message.getQos(), qos);
            equal(arrival.message.getProperties().getCorrelationData(), properties.getCorrelationData());
            equal(arrival.message.getProperties().getUserProperties(), properties.getUserProperties());
        }
        device.client.disconnect(1);
    }

    static void session(String name) throws Exception {
        var old = new Paho5(name, URL);
        old.client.subscribe(name, 1);
        var newest = new Paho5(name, URL);
        equal(List.of(old.isResumed, newest.isResumed), List.of(false, true));
        equal(next(old.disconnects), 0x8e);
        newest.client.publish(name, "kept".getBytes(), 1, false);
        equal(next(newest.arrivals).message.toString(), "kept");
    }

    public void messageArrived(String topic, MqttMessage message) {
        arrivals.add(new Arrival(topic, message));
    }

    public void disconnected(MqttDisconnectResponse response) {
        disconnects.add(response.getReturnCode());
    }

    public void mqttErrorOccurred(MqttException error) {
        error.printStackTrace();
    }

    public void deliveryComplete(IMqttToken token) {}

    public void connectComplete(boolean isReconnect, String url) {}

    public void authPacketArrived(int reason, MqttProperties properties) {}
}
