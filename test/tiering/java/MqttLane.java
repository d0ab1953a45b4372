import org.eclipse.paho.client.mqttv3.IMqttDeliveryToken;
import org.eclipse.paho.client.mqttv3.MqttCallback;
import org.eclipse.paho.client.mqttv3.MqttClient;
import org.eclipse.paho.client.mqttv3.MqttConnectOptions;
import org.eclipse.paho.client.mqttv3.MqttMessage;
import org.eclipse.paho.client.mqttv3.persist.MemoryPersistence;

/** The messages wait in the session of a device that is offline. */
final class MqttLane extends Lane implements MqttCallback {
    private static final String TOPIC = "devices/1";

    private final String address;
    private final MqttClient publisher;

    MqttLane(String address) throws Exception {
        super("mqtt");
        this.address = address;
        var device = connect("device");
        device.subscribe(TOPIC, 1);
        device.disconnect();
        publisher = connect("publisher");
    }

    @Override
    boolean send(int number, byte[] body) throws Exception {
        publisher.publish(TOPIC, body, 1, false);
        return true;
    }

    @Override
    void consume() throws Exception {
        connect("device");
    }

    @Override
    public void messageArrived(String topic, MqttMessage message) {
        take(message.getPayload());
    }

    @Override
    public void connectionLost(Throwable cause) {
        Backlog.fail(cause);
    }

    @Override
    public void deliveryComplete(IMqttDeliveryToken token) {}

    private MqttClient connect(String id) throws Exception {
        var options = new MqttConnectOptions();
        options.setCleanSession(false);
        // Paho reads no ping response while its callback waits for a permit
        options.setKeepAliveInterval(0);
        // it counts a confirmed message until another thread has seen it
        options.setMaxInflight(10_000);
        var client = new MqttClient("tcp://" + address, id, new MemoryPersistence());
        client.setCallback(this);
        client.connect(options);
        return client;
    }
}
