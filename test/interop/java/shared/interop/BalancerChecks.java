package interop;

import static interop.Check.together;

import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Clients behind a load balancer with the PROXY protocol (runner/haproxy.mjs). */
final class BalancerChecks {
    static List<Check> all() {
        return List.of(together("balancer-address", BalancerChecks::address));
    }

    private static void address(Context context) throws Exception {
        var clientIp = System.getProperty("interop.clientIp");
        var topic = context.topic(1);
        context.producer().send(Sent.message(topic, "m"));
        Set<String> bornHosts = ConcurrentHashMap.newKeySet();
        var group = context.name("g");
        var consumer = context.pushConsumer(group);
        consumer.subscribe(topic, "*");
        consumer.registerMessageListener(
                (MessageListenerConcurrently)
                        (batch, ignored) -> {
                            batch.forEach(message -> bornHosts.add(message.getBornHostString()));
                            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
                        });
        consumer.start();
        Expect.eventually("born hosts", Set.of(clientIp), () -> Set.copyOf(bornHosts));
        var connection = Admins.admin().examineConsumerConnectionInfo(group).getConnectionSet().iterator().next();
        Expect.equal("address of the consumer", clientIp, connection.getClientAddr().split(":")[0]);
    }

    private BalancerChecks() {}
}
