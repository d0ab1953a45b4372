package interop;

import apache.rocketmq.v2.MessagingServiceGrpc;
import apache.rocketmq.v2.ReceiveMessageResponse;
import apache.rocketmq.v2.SendMessageResponse;
import apache.rocketmq.v2.Status;
import apache.rocketmq.v2.TelemetryCommand;

import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.java.misc.ClientId;
import org.apache.rocketmq.client.java.rpc.Signature;
import org.apache.rocketmq.shaded.com.google.protobuf.Message;
import org.apache.rocketmq.shaded.com.google.protobuf.TextFormat;
import org.apache.rocketmq.shaded.grpc.netty.GrpcSslContexts;
import org.apache.rocketmq.shaded.grpc.netty.NettyChannelBuilder;
import org.apache.rocketmq.shaded.io.grpc.CallOptions;
import org.apache.rocketmq.shaded.io.grpc.ClientCall;
import org.apache.rocketmq.shaded.io.grpc.ClientInterceptors;
import org.apache.rocketmq.shaded.io.grpc.ManagedChannel;
import org.apache.rocketmq.shaded.io.grpc.Metadata;
import org.apache.rocketmq.shaded.io.grpc.MethodDescriptor;
import org.apache.rocketmq.shaded.io.grpc.netty.shaded.io.netty.handler.ssl.util.InsecureTrustManagerFactory;
import org.apache.rocketmq.shaded.io.grpc.stub.ClientCalls;
import org.apache.rocketmq.shaded.io.grpc.stub.MetadataUtils;
import org.apache.rocketmq.shaded.io.grpc.stub.StreamObserver;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Requests that the official client would not send, in protobuf's text format. TOPIC and GROUP in a
 * request stand for the resources of the check. Each call has a name, which is sent as `x-case`.
 */
final class GrpcRaw implements AutoCloseable {
    private static final int CALL_SECONDS_MAX = 40;
    private static final String CLIENT_ID = "x-mq-client-id";

    private final GrpcClients clients;
    private final ClientId id = new ClientId();
    private final ManagedChannel channel;
    private final List<String> differences = new ArrayList<>();
    private boolean sendsClientId = true;

    GrpcRaw(GrpcClients clients) throws Exception {
        this.clients = clients;
        var builder = NettyChannelBuilder.forTarget(GrpcClients.ENDPOINTS);
        if (GrpcClients.USES_TLS)
            builder.sslContext(
                    GrpcSslContexts.forClient()
                            .trustManager(InsecureTrustManagerFactory.INSTANCE)
                            .build());
        else builder.usePlaintext();
        channel = builder.build();
    }

    void leaveOutClientId() {
        sendsClientId = false;
    }

    /** Calls a method with one response. */
    <Q extends Message, R extends Message> R call(
            String name, MethodDescriptor<Q, R> method, String request) throws Exception {
        return stream(name, method, request).get(0);
    }

    /** Calls a method with one response, and expects this code in it. */
    <Q extends Message, R extends Message> R expect(
            String name, int code, MethodDescriptor<Q, R> method, String request) throws Exception {
        var response = call(name, method, request);
        expectCode(
                name,
                code,
                (Status)
                        response.getField(
                                response.getDescriptorForType().findFieldByName("status")));
        return response;
    }

    /**
     * @param messages the text of each
     */
    SendMessageResponse send(String name, int code, String... messages) throws Exception {
        var request = new StringBuilder();
        for (var message : messages) request.append("messages { ").append(message).append(" } ");
        return expect(name, code, MessagingServiceGrpc.getSendMessageMethod(), request.toString());
    }

    /**
     * @param fields those of the request, except for the group and the queue
     */
    List<ReceiveMessageResponse> receive(String name, String fields) throws Exception {
        var queue =
                "message_queue { topic { TOPIC } id: -1 broker { name: '"
                        + Admins.brokerName()
                        + "' } } ";
        return stream(
                name,
                MessagingServiceGrpc.getReceiveMessageMethod(),
                "group { GROUP } " + queue + fields);
    }

    /** Opens the telemetry stream, and leaves it open. @return the server's first command */
    TelemetryCommand announce(String name, String settings) throws Exception {
        var first = new CompletableFuture<TelemetryCommand>();
        var method = MessagingServiceGrpc.getTelemetryMethod();
        var commands =
                new StreamObserver<TelemetryCommand>() {
                    @Override
                    public void onNext(TelemetryCommand command) {
                        first.complete(command);
                    }

                    @Override
                    public void onError(Throwable reason) {
                        first.completeExceptionally(reason);
                    }

                    @Override
                    public void onCompleted() {
                        first.completeExceptionally(
                                new AssertionError(name + ": the stream ended without a command"));
                    }
                };
        ClientCalls.asyncBidiStreamingCall(newCall(name, method), commands)
                .onNext(parse(method, "settings { " + settings + " }"));
        return first.get();
    }

    /** Notes a difference. {@code close} reports all of them. */
    void expectCode(String name, int code, Status status) {
        if (status.getCodeValue() != code)
            differences.add(
                    name
                            + ": expected "
                            + code
                            + ", got "
                            + status.getCodeValue()
                            + " "
                            + status.getMessage());
    }

    <Q extends Message, R extends Message> List<R> stream(
            String name, MethodDescriptor<Q, R> method, String request) throws Exception {
        var responses = new ArrayList<R>();
        ClientCalls.blockingServerStreamingCall(newCall(name, method), parse(method, request))
                .forEachRemaining(responses::add);
        return responses;
    }

    @Override
    public void close() {
        channel.shutdownNow();
        Expect.that(differences.isEmpty(), () -> String.join("\n", differences));
    }

    private <Q, R> ClientCall<Q, R> newCall(String name, MethodDescriptor<Q, R> method)
            throws Exception {
        var configuration = ClientConfiguration.newBuilder().setEndpoints(GrpcClients.ENDPOINTS);
        if (clients.accessKey() != null)
            configuration.setCredentialProvider(
                    new StaticSessionCredentialsProvider(clients.accessKey(), clients.secretKey()));
        var headers = Signature.sign(configuration.build(), id);
        headers.put(key("x-case"), name);
        if (!sendsClientId) headers.removeAll(key(CLIENT_ID));
        return ClientInterceptors.intercept(
                        channel, MetadataUtils.newAttachHeadersInterceptor(headers))
                .newCall(
                        method,
                        CallOptions.DEFAULT.withDeadlineAfter(CALL_SECONDS_MAX, TimeUnit.SECONDS));
    }

    private <Q extends Message> Q parse(MethodDescriptor<Q, ?> method, String request)
            throws Exception {
        var type =
                ((MethodDescriptor.PrototypeMarshaller<Q>) method.getRequestMarshaller())
                        .getMessageClass();
        var text =
                request.replace("{ TOPIC }", "{ name: '" + clients.topic() + "' }")
                        .replace("{ GROUP }", "{ name: '" + clients.group() + "' }");
        return TextFormat.parse(text, type);
    }

    private static Metadata.Key<String> key(String name) {
        return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
    }
}
