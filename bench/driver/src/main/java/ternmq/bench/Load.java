package ternmq.bench;

import java.util.List;
import java.util.concurrent.atomic.LongAdder;
import org.HdrHistogram.Histogram;
import org.HdrHistogram.Recorder;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;

/** Controls a load: warm-up, measured window, end. Counts its messages and errors. */
final class Load {
    private static final long LATENCY_US_MAX = 120_000_000L;
    /** Compilers count as done if they are busy for less than this share of a step of the warm-up. */
    private static final double COMPILING_SHARE_MAX = 0.25;
    private static final double WARM_STEP_S = 2;

    private enum Phase { WARM, MEASURED, OVER }

    private final Settings settings;
    private final Result result;
    private final LongAdder measured = new LongAdder();
    private final LongAdder acknowledged = new LongAdder();
    private final LongAdder errors = new LongAdder();
    private volatile Phase phase = Phase.WARM;
    private volatile String firstError;
    private long phaseMessagesMax = Long.MAX_VALUE;

    Load(Settings settings, Result result) {
        this.settings = settings;
        this.result = result;
    }

    static Histogram histogram() {
        return new Histogram(LATENCY_US_MAX, 3);
    }

    static Recorder recorder() {
        return new Recorder(LATENCY_US_MAX, 3);
    }

    /** True until the window ends. */
    boolean goesOn() {
        return phase != Phase.OVER;
    }

    /** True inside the window, where messages are measured. */
    boolean isMeasured() {
        return phase == Phase.MEASURED;
    }

    /**
     * Counts messages that the server has confirmed: always as acknowledged, inside the window also
     * as measured.
     */
    void acknowledge(long messages) {
        acknowledged.add(messages);
        if (isMeasured()) measured.add(messages);
    }

    /** Counts messages that are measured without an acknowledgement, such as pulled ones. */
    void measure(long messages) {
        if (isMeasured()) measured.add(messages);
    }

    /** Number of confirmed messages, including the warm-up. */
    long acknowledged() {
        return acknowledged.sum();
    }

    void fail(Object why) {
        errors.increment();
        if (firstError == null) firstError = String.valueOf(why);
    }

    /** Returns true if the message was stored as requested. Any other result counts as an error. */
    boolean succeeded(SendResult sent) {
        if (sent != null && sent.getSendStatus() == SendStatus.SEND_OK) return true;
        fail(sent == null ? "no result" : sent.getSendStatus());
        return false;
    }

    void reportErrors() {
        result.put("errors", errors.sum());
        if (firstError != null) result.put("firstError", firstError);
    }

    /** Runs warm-up and window, then ends the load. */
    void runWindow() throws InterruptedException {
        warmUp();
        Window window = openWindow();
        awaitPhase(settings.windowS);
        long messages = measured.sum();
        window.close(messages, result);
        end();
    }

    void warmUp() throws InterruptedException {
        awaitPhase(settings.warmS);
        Compilers own = new Compilers(List.of(ProcessHandle.current().pid()));
        double seconds = settings.warmS;
        for (; seconds < settings.warmSMax && acknowledged() < phaseMessagesMax; seconds += WARM_STEP_S) {
            double beforeS = own.busyS() + settings.brokerCompilers.busyS();
            awaitPhase(WARM_STEP_S);
            if (own.busyS() + settings.brokerCompilers.busyS() - beforeS < COMPILING_SHARE_MAX * WARM_STEP_S) break;
        }
    }

    /** Ends warm-up and window early, after this many confirmed messages each. */
    void limitPhases(long messages) {
        phaseMessagesMax = messages;
    }

    private void awaitPhase(double seconds) throws InterruptedException {
        long endNs = System.nanoTime() + (long) (seconds * 1e9);
        long before = acknowledged();
        while (System.nanoTime() < endNs && acknowledged() - before < phaseMessagesMax) Thread.sleep(50);
    }

    Window openWindow() {
        Window window = new Window(settings);
        phase = Phase.MEASURED;
        return window;
    }

    void end() {
        phase = Phase.OVER;
    }

    /**
     * Body of the loop that a thread repeats until the load ends. Latencies of the window are added
     * to the histogram.
     */
    interface Worker {
        void run(int thread, Histogram latencyUs) throws Exception;
    }

    /** Runs the same closed loop on several threads during one window and reports its latencies. */
    void closedLoop(int threads, Worker worker) throws InterruptedException {
        Histogram[] histograms = new Histogram[threads];
        Thread[] running = new Thread[threads];
        for (int i = 0; i < threads; i++) {
            int thread = i;
            histograms[i] = histogram();
            running[i] = new Thread(() -> {
                try {
                    worker.run(thread, histograms[thread]);
                } catch (Exception e) {
                    fail(e);
                }
            }, "load-" + i);
            running[i].start();
        }
        runWindow();
        for (Thread thread : running) thread.join();
        Histogram all = histogram();
        for (Histogram histogram : histograms) all.add(histogram);
        result.putLatency("latency", all);
    }
}
