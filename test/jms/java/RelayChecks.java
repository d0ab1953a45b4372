package interop;

import static interop.Checks.*;
import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.HashMap;
import java.util.List;
import java.util.concurrent.LinkedBlockingQueue;

import org.springframework.messaging.Message;
import org.springframework.messaging.converter.StringMessageConverter;
import org.springframework.messaging.simp.SimpMessagingTemplate;
import org.springframework.messaging.simp.broker.BrokerAvailabilityEvent;
import org.springframework.messaging.simp.stomp.*;
import org.springframework.messaging.support.*;
import org.springframework.messaging.tcp.reactor.ReactorNettyTcpClient;

/** Spring's STOMP broker relay, with the frames that its WebSocket sessions would pass to it. */
public final class RelayChecks {
    private final ExecutorSubscribableChannel inbound = new ExecutorSubscribableChannel();
    private final ExecutorSubscribableChannel application = new ExecutorSubscribableChannel();
    private final LinkedBlockingQueue<Message<?>> outbound = new LinkedBlockingQueue<>();

    public static void main(String[] names) {
        check("broker-relay", name -> new RelayChecks().relay(name));
        run(names);
    }

    private void relay(String name) throws Exception {
        var available = new LinkedBlockingQueue<Boolean>();
        var relay = new StompBrokerRelayMessageHandler(inbound, (message, timeout) -> outbound.add(message), application, List.of("/topic", "/queue"));
        // the default client, which Spring finds by itself only if reactor-netty-http is installed too
        relay.setTcpClient(new ReactorNettyTcpClient<>("127.0.0.1", Integer.parseInt(System.getenv("STOMP_PORT")), new StompReactorNettyCodec()));
        relay.setApplicationEventPublisher(event -> available.add(((BrokerAvailabilityEvent) event).isBrokerAvailable()));
        relay.start();
        equal(next(available), true);
        send(StompCommand.CONNECT, "accept-version", "1.1,1.2", "heart-beat", "0,0");
        expect(StompCommand.CONNECTED, "");

        var template = new SimpMessagingTemplate(application);
        template.setMessageConverter(new StringMessageConverter());
        for (var destination : List.of("/topic/" + name + "/room.1", "/queue/" + name + "-user1")) {
            send(StompCommand.SUBSCRIBE, "id", destination, "destination", destination, "ack", "client", "receipt", "r");
            expect(StompCommand.RECEIPT, "");
            template.convertAndSend(destination, "gr\u00fc\u00dfe", java.util.Map.<String, Object>of("note", "a:b\nc"));
            var got = expect(StompCommand.MESSAGE, "gr\u00fc\u00dfe");
            equal(List.of(got.getDestination(), got.getSubscriptionId()), List.of(destination, destination));
            equal(got.getFirstNativeHeader("note"), "a:b\nc");
            equal(got.getContentType().toString(), "text/plain;charset=UTF-8");
            send(StompCommand.ACK, "id", got.getAck(), "receipt", "r");
            expect(StompCommand.RECEIPT, "");
        }
        send(StompCommand.DISCONNECT, "receipt", "bye");
        equal(expect(StompCommand.RECEIPT, "").getReceiptId(), "bye");
        equal(relay.isBrokerAvailable(), true);
        relay.stop();
    }

    private void send(StompCommand command, String... pairs) {
        var given = new HashMap<String, List<String>>();
        for (int at = 0; at < pairs.length; at += 2) given.put(pairs[at], List.of(pairs[at + 1]));
        var headers = StompHeaderAccessor.create(command, given);
        headers.setSessionId("browser");
        headers.setLeaveMutable(true);
        inbound.send(MessageBuilder.createMessage(new byte[0], headers.getMessageHeaders()));
    }

    private StompHeaderAccessor expect(StompCommand command, String body) throws Exception {
        var message = next(outbound);
        var headers = StompHeaderAccessor.wrap(message);
        if (headers.isHeartbeat()) return expect(command, body);
        equal(headers.getCommand() + " " + new String((byte[]) message.getPayload(), UTF_8), command + " " + body);
        return headers;
    }
}
