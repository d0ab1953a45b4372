import org.apache.activemq.artemis.api.core.*;
import org.apache.activemq.artemis.core.config.impl.ConfigurationImpl;
import org.apache.activemq.artemis.core.server.ActiveMQServers;
import org.apache.activemq.artemis.core.settings.impl.AddressSettings;

/** Arguments: the ports for OpenWire, AMQP and STOMP. Dead letters go where they do in TernMQ. */
public final class Server {
    public static void main(String[] ports) throws Exception {
        var dead = SimpleString.of("ActiveMQ.DLQ");
        var config = new ConfigurationImpl().setSecurityEnabled(false).setMaxDiskUsage(-1);
        config.addAddressSetting("#", new AddressSettings().setDeadLetterAddress(dead).setExpiryAddress(dead));
        config.addQueueConfiguration(QueueConfiguration.of(dead).setRoutingType(RoutingType.ANYCAST));
        for (var port : ports)
            config.addAcceptorConfiguration(port, "tcp://127.0.0.1:" + port + "?anycastPrefix=/queue/;multicastPrefix=/topic/");
        ActiveMQServers.newActiveMQServer(config).start();
        System.out.println("the peer is ready");
        Thread.currentThread().join();
    }
}
