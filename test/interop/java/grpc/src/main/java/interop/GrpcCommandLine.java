package interop;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/** The command `ternmq`, with the NameServer of the suite. */
final class GrpcCommandLine {
    /** @return its standard output */
    static String run(String... words) throws Exception {
        var command = new ArrayList<String>();
        command.addAll(List.of(System.getProperty("interop.node"), System.getProperty("interop.ternmq")));
        command.addAll(List.of(words));
        command.addAll(List.of("-n", System.getenv("NAMESRV_ADDR")));
        var process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        var output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        Expect.equal("exit code of ternmq " + String.join(" ", words), 0, process.waitFor());
        return output;
    }

    private GrpcCommandLine() {}
}
