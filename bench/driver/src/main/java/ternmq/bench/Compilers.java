package ternmq.bench;

import java.io.File;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** The first thread of each compiler of some JVMs. These threads never end. Other processes have none. */
final class Compilers {
    private final Map<String, Path> threads = new HashMap<>();

    Compilers(List<Long> pids) {
        for (long pid : pids) {
            for (File thread : new File("/proc/" + pid + "/task").listFiles()) {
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
