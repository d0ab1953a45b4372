package interop;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;

/** The command `ternmq`, with the NameServer of the suite. */
final class GrpcCommandLine {
    /**
     * @return its standard output
     */
    static String run(String... words) throws Exception {
        var command = new ArrayList<String>();
        command.addAll(
                List.of(System.getProperty("interop.node"), System.getProperty("interop.ternmq")));
        command.addAll(List.of(words));
        command.addAll(List.of("-n", System.getenv("NAMESRV_ADDR")));
        var builder = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT);
        if (System.getProperty("interop.accessKey") != null) {
            builder.environment().put("TERNMQ_ACCESS_KEY", System.getProperty("interop.accessKey"));
            builder.environment().put("TERNMQ_SECRET_KEY", System.getProperty("interop.secretKey"));
        }
        var process = builder.start();
        var output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (process.waitFor() != 0)
            throw new IOException("ternmq " + String.join(" ", words) + " has failed");
        return output;
    }

    private GrpcCommandLine() {}
}
