package interop;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** Runs checks one after the other, and reports them to the runner. */
final class Checks {
    static final String URL = System.getenv("BROKER_URL");
    static final int WAIT_MS = 30_000;
    /** For each check. */
    static int limitMs = 2 * WAIT_MS;

    private static final Map<String, Body> CHECKS = new LinkedHashMap<>();

    /** A check. It uses its name for its queue or topic. */
    interface Body {
        void run(String name) throws Exception;
    }

    static void check(String name, Body body) {
        CHECKS.put(name, body);
    }

    /** Runs the named checks, or all. Then ends the process. */
    static void run(String[] names) {
        if (names.length > 0) CHECKS.keySet().retainAll(List.of(names));
        Control.plan(List.copyOf(CHECKS.keySet()));
        var threads = Executors.newCachedThreadPool();
        CHECKS.forEach((name, body) -> {
            long startMs = System.currentTimeMillis();
            try {
                threads.submit(() -> {
                    body.run(name);
                    return null;
                }).get(limitMs, TimeUnit.MILLISECONDS);
                Control.ok(name, System.currentTimeMillis() - startMs);
            } catch (Exception reason) {
                reason.printStackTrace();
                Control.notOk(name, reason);
            }
        });
        Runtime.getRuntime().halt(0);
    }

    static void equal(Object actual, Object expected) {
        if (!Objects.deepEquals(actual, expected)) throw new AssertionError("expected " + expected + ", got " + actual);
    }

    static <T> T next(BlockingQueue<T> queue) throws InterruptedException {
        return Objects.requireNonNull(queue.poll(WAIT_MS, TimeUnit.MILLISECONDS), "nothing has arrived");
    }

    /** Returns the exception of this kind that the call throws, also as a cause. */
    static <T> T thrown(Class<T> kind, Callable<?> call) throws Exception {
        try {
            call.call();
        } catch (Exception error) {
            for (Throwable cause = error; cause != null; cause = cause.getCause())
                if (kind.isInstance(cause)) return kind.cast(cause);
            throw error;
        }
        throw new AssertionError("expected " + kind.getSimpleName());
    }

    private Checks() {}
}
