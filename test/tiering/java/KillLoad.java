import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import java.util.Queue;
import java.util.SplittableRandom;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.ObjLongConsumer;

/** Sends numbered messages to one topic, and compares its content with the acknowledgements. */
abstract class KillLoad {
    static final int BATCH = 20;
    static final int LIMIT_MS = 60_000;
    private static final int QUEUES = 2;
    private static final int PAUSE_MS = 30;

    private record Ack(int number, int queue, long offset, long atMs) {}

    final String topic;
    private final Queue<Ack> acks = new ConcurrentLinkedQueue<>();
    private final Thread sender = new Thread(this::sendAll);
    private volatile int numberEnd;
    private volatile int lastAcked = -1;
    private volatile boolean isStopped;
    private volatile Exception lastError;

    KillLoad(String topic) {
        this.topic = topic;
    }

    /** Sends BATCH messages. None may be stored twice. */
    abstract void send(int queue, int first) throws Exception;

    abstract void closeProducer();

    /** Passes each body with its offset, and returns the end of the queue. */
    abstract long read(int queue, ObjLongConsumer<byte[]> take) throws Exception;

    /** Most are small, and a few are large. */
    static byte[] bodyOf(int number) {
        var random = new SplittableRandom(number);
        int scale = random.nextInt(256);
        var body = new byte[scale < 230 ? random.nextInt(10, 340) : scale < 250 ? 5000 : 30_000];
        random.nextBytes(body);
        return ByteBuffer.wrap(body).putInt(number).array();
    }

    void start() {
        sender.start();
    }

    void acknowledged(int number, int queue, long offset) {
        acks.add(new Ack(number, queue, offset, System.currentTimeMillis()));
        lastAcked = number;
    }

    /** Waits for a send that begins after this call. */
    void awaitAcknowledgement() throws InterruptedException {
        long untilMs = System.currentTimeMillis() + LIMIT_MS;
        for (int next = numberEnd; lastAcked < next; Thread.sleep(10))
            if (System.currentTimeMillis() > untilMs) throw new AssertionError(topic + ": no send succeeds", lastError);
    }

    /** Forgets what a replacement has reported as missing. */
    void forgetFrom(long atMs) {
        acks.removeIf(ack -> ack.atMs >= atMs);
    }

    void stop() throws InterruptedException {
        isStopped = true;
        sender.join();
        closeProducer();
    }

    void check() throws Exception {
        var seen = new BitSet();
        var queues = new ArrayList<List<Integer>>();
        for (int queue = 0; queue < QUEUES; queue++) queues.add(numbersIn(queue, seen));
        for (var ack : acks) {
            var numbers = queues.get(ack.queue);
            if (ack.offset >= numbers.size() || numbers.get((int) ack.offset) != ack.number)
                throw new AssertionError(topic + " has lost " + ack);
        }
    }

    String summary() {
        return acks.size() + " " + topic;
    }

    private List<Integer> numbersIn(int queue, BitSet seen) throws Exception {
        var numbers = new ArrayList<Integer>();
        long end = read(queue, (body, offset) -> {
            var place = topic + "/" + queue + " at " + offset;
            int number = ByteBuffer.wrap(body).getInt();
            if (offset != numbers.size()) throw new AssertionError(place + " follows " + (numbers.size() - 1));
            if (number >= numberEnd || !Arrays.equals(body, bodyOf(number))) throw new AssertionError(place + " was never sent");
            if (seen.get(number)) throw new AssertionError(place + " repeats message " + number);
            seen.set(number);
            numbers.add(number);
        });
        if (end != numbers.size()) throw new AssertionError(topic + "/" + queue + ": read " + numbers.size() + " of " + end);
        return numbers;
    }

    private void sendAll() {
        for (int first = 0; !isStopped; first += BATCH) {
            try {
                Thread.sleep(PAUSE_MS);
                numberEnd = first + BATCH;
                send(first / BATCH % QUEUES, first);
            } catch (Exception error) {
                lastError = error;
            }
        }
    }
}
