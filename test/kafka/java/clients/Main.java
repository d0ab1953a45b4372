package interop;

import java.util.List;
import java.util.stream.Stream;

/** Runs the checks of Kafka's Java client. Arguments: the names of checks. Default: all. */
public final class Main {
    public static void main(String[] names) throws Exception {
        run(
                // the checks that wait for timeouts come first
                Stream.of(
                                TransactionChecks.all(),
                                GroupChecks.all(),
                                ConsumerProtocolChecks.all(),
                                QuotaChecks.all(),
                                ProducerChecks.all(),
                                ConsumerChecks.all(),
                                AdminChecks.all(),
                                SecurityChecks.all())
                        .flatMap(List::stream)
                        .toList(),
                List.of(names));
    }

    static void run(List<Check> checks, List<String> names) throws Exception {
        Runner.run(checks.stream().filter(c -> names.isEmpty() || names.contains(c.name())).toList());
        // some threads of the clients are not daemons, and their hooks take seconds
        Runtime.getRuntime().halt(0);
    }

    private Main() {}
}
