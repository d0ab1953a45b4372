package ternmq.bench;

import java.io.File;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * The compiler threads of some processes that never end: in a JVM the first one of each compiler, and in Node.js the
 * helpers of V8, which also mark the heap. Other processes have none.
 */
final class Compilers {
    /** Node.js starts its threads in this order: the event loop, a scheduler, the helpers of V8, and all others. */
    private static final int FIRST_V8_HELPER = 2;
    private static final int V8_HELPERS = 4;

    private final Map<String, Path> threads = new HashMap<>();

    Compilers(List<Long> pids) {
        for (long pid : pids) {
            File[] all = new File("/proc/" + pid + "/task").listFiles();
            if (ProcessHandle.of(pid).flatMap(process -> process.info().command()).orElse("").endsWith("/node")) {
                for (int i = 0; i < V8_HELPERS; i++) threads.put(pid + " V8 " + i, all[FIRST_V8_HELPER + i].toPath());
            }
            for (File thread : all) {
                try {
                    String name = Proc.read(thread.toPath().resolve("comm"));
                    if (name.contains(" Compiler")) threads.putIfAbsent(pid + name, thread.toPath());
                } catch (UncheckedIOException e) {
                    if (thread.exists()) throw e;
                }
            }
        }
    }

    double cpuS() {
        return schedstatS(0);
    }

    /** Includes the wait for a core: under load, a compiler with much work can get little CPU time. */
    double busyS() {
        return cpuS() + schedstatS(1);
    }

    private double schedstatS(int field) {
        double ns = 0;
        for (Path thread : threads.values()) {
            ns += Long.parseLong(Proc.read(thread.resolve("schedstat")).split(" ")[field]);
        }
        return ns / 1e9;
    }
}
