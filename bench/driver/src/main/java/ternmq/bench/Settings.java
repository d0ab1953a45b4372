package ternmq.bench;

import java.util.ArrayList;
import java.util.List;

/** Settings of the driver, read from -Dbench.* system properties. */
final class Settings {
    /** host:port of the NameServer. */
    final String namesrv = System.getProperty("bench.namesrv", "127.0.0.1:9876");
    /** The super user of a server that requires users, and its password. Default: none. */
    final String admin = System.getProperty("bench.admin");
    final String secret = System.getProperty("bench.secret");
    /** Name of the measured server, copied to the result. */
    final String label = System.getProperty("bench.label", "server");
    /** Number of the run, starting at 1, copied to the result. */
    final int run = Integer.getInteger("bench.run", 1);
    /** Processes whose CPU time and memory are counted as the broker's. */
    final List<Long> brokerPids = pids(System.getProperty("bench.brokerPids", ""));
    final Compilers brokerCompilers = new Compilers(brokerPids);
    /** Warm-up before the window, seconds. */
    final double warmS = Double.parseDouble(System.getProperty("bench.warmS", "4"));
    /** The warm-up continues up to this many seconds in all, while the JVM of client or broker compiles. */
    final double warmSMax = Double.parseDouble(System.getProperty("bench.warmSMax", "0"));
    /** Length of the window, seconds. */
    final double windowS = Double.parseDouble(System.getProperty("bench.windowS", "8"));
    /**
     * Messages drained in the window of a backlog scenario. The warm-up drains a fifth of this
     * number in addition.
     */
    final long backlog = Long.getLong("bench.backlog", 500_000L);
    /** Number of queues of a topic, over all brokers. */
    final int queues = Integer.getInteger("bench.queues", 8);
    /** Number of topics in many-topics, with 4 queues each. */
    final int topics = Integer.getInteger("bench.topics", 1000);
    /** Prefill in batches of 32, unless the server supports single sends only. */
    final boolean prefillByBatch = !"single".equals(System.getProperty("bench.prefill", "batch"));
    /** File for the result, one line of JSON. Default: standard output. */
    final String resultFile = System.getProperty("bench.resultFile");
    /** Makes topics, groups and clients of this JVM unique. */
    final String id =
        Long.toString(System.currentTimeMillis() % 1_000_000_000L, 36) + "-" + ProcessHandle.current().pid();

    private static List<Long> pids(String text) {
        List<Long> pids = new ArrayList<>();
        for (String pid : text.split(",")) {
            if (!pid.isBlank()) pids.add(Long.parseLong(pid.trim()));
        }
        return pids;
    }
}
