import java.util.List;
import java.util.Scanner;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;

/** The clients of backlog-checks.ts. Arguments: the ports of the NameServer, gRPC, Kafka, AMQP and MQTT. */
public final class Backlog {
    private static final String HOST = "127.0.0.1:";

    private final RemotingLane remoting;
    private final List<Lane> lanes;
    private final AtomicLong sentBytes = new AtomicLong();
    private int sent;

    private interface Work {
        void run(Lane lane) throws Exception;
    }

    private Backlog(String[] ports) throws Exception {
        remoting = new RemotingLane(HOST + ports[0]);
        lanes = List.of(
                remoting,
                new GrpcLane(HOST + ports[1]),
                new KafkaLane(HOST + ports[2]),
                new AmqpLane(HOST + ports[3]),
                new MqttLane(HOST + ports[4]));
    }

    public static void main(String[] ports) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
        var backlog = new Backlog(ports);
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            backlog.run(input);
            var received = backlog.lanes.stream().map(lane -> '"' + lane.name + "\":" + lane.received).toList();
            System.out.println("@{\"sentBytes\":" + backlog.sentBytes + ",\"received\":{" + String.join(",", received) + "}}");
        }
        Runtime.getRuntime().halt(0);
    }

    /** Clients would catch an error of their callbacks. */
    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    private void run(Scanner input) throws Exception {
        var command = input.next();
        switch (command) {
            case "send" -> send(input.nextInt());
            case "consume" -> inEachLane(Lane::consume);
            case "permit" -> permit(input.nextInt());
            case "query" -> remoting.query(input.nextInt());
            case "send-back" -> remoting.sendBack(input.nextInt());
            case "reset" -> remoting.reset(input.nextInt());
            case "pull" -> remoting.pull(input.nextInt());
            case "status" -> {}
            default -> throw new IllegalArgumentException(command);
        }
    }

    private void permit(int count) {
        for (var lane : lanes) lane.permits.release(count);
    }

    private void send(int count) {
        inEachLane(lane -> {
            for (int number = sent; number < sent + count; number++) {
                var body = lane.bodyOf(number);
                while (!lane.send(number, body)) Thread.sleep(50);
                sentBytes.addAndGet(body.length);
            }
        }).forEach(CompletableFuture::join);
        sent += count;
    }

    private List<CompletableFuture<Void>> inEachLane(Work work) {
        return lanes.stream()
                .map(lane -> CompletableFuture.runAsync(() -> runOrFail(work, lane), task -> new Thread(task).start()))
                .toList();
    }

    private static void runOrFail(Work work, Lane lane) {
        try {
            work.run(lane);
        } catch (Throwable error) {
            fail(new AssertionError(lane.name, error));
        }
    }
}
