package interop;

import static interop.Checks.*;
import static interop.Jms.*;

import jakarta.jms.*;

import org.apache.activemq.ActiveMQConnection;
import org.apache.activemq.command.ActiveMQDestination;
import org.apache.activemq.command.DestinationInfo;

/** Checks of ActiveMQ's client with the users of users.json. Arguments: the names of checks. Default: all. */
public final class UserChecks {
    public static void main(String[] names) throws Exception {
        check("temporary-names", UserChecks::temporaryNames);
        run(names);
    }

    private static Jms as(String user) throws JMSException {
        var factory = openWire("failover:(" + System.getenv("OPENWIRE_URLS") + ")?maxReconnectDelay=100");
        factory.setUserName(user);
        factory.setPassword(user);
        return new Jms(factory);
    }

    private static void create(Jms jms, Destination destination) throws JMSException {
        var connection = (ActiveMQConnection) jms.connection;
        var id = connection.getConnectionInfo().getConnectionId();
        connection.syncSendPacket(new DestinationInfo(id, DestinationInfo.ADD_OPERATION_TYPE, (ActiveMQDestination) destination));
    }

    private static void temporaryNames(String name) throws Exception {
        try (var alice = as("alice"); var bob = as("bob")) {
            var inbox = alice.session.createTemporaryQueue();
            var replies = alice.consumer(inbox);
            Destination ended;
            try (var earlier = as("alice")) {
                ended = earlier.session.createTemporaryTopic();
            }
            refused(JMSSecurityException.class, () -> create(bob, ended));
            Control.kill();
            refused(JMSSecurityException.class, () -> create(bob, ended));
            create(alice, ended);
            alice.send(inbox, "reply");
            expect(replies, "reply");
        }
    }
}
