package interop;

import java.util.List;
import java.util.stream.Stream;

/** Runs the checks that the arguments name, with the official gRPC client (runner/grpc.mjs). */
public final class GrpcMain {
    public static void main(String[] names) throws Exception {
        var families =
                Stream.of(
                        GrpcConsumeChecks.all(),
                        GrpcSendChecks.all(),
                        GrpcMixedChecks.all(),
                        GrpcRequestChecks.all(),
                        GrpcAclChecks.all(),
                        GrpcToolChecks.all(),
                        GrpcLiteChecks.all(),
                        GrpcLmqChecks.all(),
                        GrpcLoadChecks.all(),
                        GrpcClusterChecks.all());
        var chosen =
                families.flatMap(List::stream)
                        .filter(check -> List.of(names).contains(check.name()));
        Runner.run(chosen.toList());
        // closing the last clients would wait for their long polls
        Runtime.getRuntime().halt(0);
    }

    private GrpcMain() {}
}
