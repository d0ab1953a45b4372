import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.SplittableRandom;
import java.util.concurrent.Semaphore;

/** The numbered messages of one protocol. Each must arrive once, in order and unchanged. */
abstract class Lane {
    final String name;
    /** The consumer stops when it has used these. */
    final Semaphore permits = new Semaphore(0);

    volatile int received;

    Lane(String name) {
        this.name = name;
    }

    /** Waits for the confirmation. Returns false if the broker has refused the message because its disk is full. */
    abstract boolean send(int number, byte[] body) throws Exception;

    /** Passes all messages to `take`. It need not return. */
    abstract void consume() throws Exception;

    /** 64 KiB on average. */
    final byte[] bodyOf(int number) {
        var random = new SplittableRandom((long) name.hashCode() << 32 | number);
        var body = ByteBuffer.allocate(8 * random.nextInt(1, 16_384)).putLong(number);
        while (body.hasRemaining()) body.putLong(random.nextLong());
        return body.array();
    }

    final void check(String what, int number, byte[] body) {
        if (Arrays.equals(body, bodyOf(number))) return;
        long found = ByteBuffer.wrap(body).getLong();
        Backlog.fail(new AssertionError(name + ": " + what + " is not message " + number + ". Its number is " + found));
    }

    final void take(byte[] body) {
        permits.acquireUninterruptibly();
        check("the delivery", received, body);
        received++;
    }

    /** Throws any other error than the refusal of a full disk. */
    static boolean refused(Exception error) throws Exception {
        if (!String.valueOf(error.getMessage()).contains("disk")) throw error;
        return false;
    }
}
