package interop;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * Runs checks with the official Java clients against the broker that NAMESRV_ADDR leads to.
 *
 * <pre>
 *   all [CHECK...]              checks of a broker with default settings. Default: all
 *   acl [CHECK...]              checks of a broker that requires signatures
 *   plain [CHECK...]            checks of a broker with accounts of ACL 1.0
 *   strict [CHECK...]           checks of a broker without automatic creation
 *   store-write MANIFEST        writes messages and a manifest of them
 *   store-read MANIFEST         checks that the store has exactly these messages
 *   gateways [CHECK...]         checks of a broker with a second gateway
 *   features [CHECK...]         checks of delays, retries, transactions, filters and so on
 *   backup [CHECK...]           checks of a broker that is restored from a backup
 *   tools                       runs mqadmin's sub-commands, one per input line
 *   worker TOPIC GROUP          a consumer that will be killed
 *   replier TOPIC GROUP         a consumer that replies to requests
 *   requester TOPIC             a producer that sends requests
 *   compression FROM TO COUNT   sends messages back with the same compression (5.x)
 *   static [CHECK...]           checks of static topics on two brokers (5.x)
 *   traffic                     messages through a master and its slave, one command per input line (5.x)
 *   driven TOPIC GROUP MODE     a producer and a consumer for the fault tests of Raft groups (5.x)
 * </pre>
 */
public final class Main {
    public static void main(String[] args) throws Exception {
        var rest = List.of(args).subList(1, args.length);
        switch (args[0]) {
            case "all" -> run(all(), rest);
            case "acl" -> run(AclChecks.among(all()), rest);
            case "plain" -> run(PlainChecks.all(), rest);
            case "strict" -> run(StrictChecks.all(), rest);
            case "gateways" -> run(GatewayChecks.all(), rest);
            case "balancer" -> run(BalancerChecks.all(), rest);
            case "backup" -> run(BackupChecks.all(), rest);
            case "features" -> run(features(), rest);
            case "store-write" -> run(List.of(StoreManifest.writing(rest.get(0))), List.of());
            case "store-read" -> run(StoreManifest.reading(rest.get(0)), List.of());
            case "tools" -> Tools.run();
            case "worker" -> Worker.run(rest.get(0), rest.get(1));
            case "replier" -> RequestChecks.runReplier(rest.get(0), rest.get(1));
            case "requester" -> RequestChecks.runRequester(rest.get(0));
            default -> Versions.run(args[0], rest);
        }
    }

    private static List<Check> all() {
        var checks = new ArrayList<Check>();
        // The slowest checks first: a client looks for new queues only every 20 s.
        checks.addAll(Versions.checks());
        checks.addAll(PushChecks.all());
        checks.addAll(SendChecks.all());
        checks.addAll(BodyChecks.all());
        checks.addAll(ClientChecks.all());
        checks.addAll(BroadcastChecks.all());
        checks.addAll(PullChecks.all());
        checks.addAll(LitePullChecks.all());
        checks.addAll(RebalanceChecks.all());
        checks.addAll(AdminChecks.all());
        checks.addAll(AdminGroupChecks.all());
        checks.addAll(ErrorChecks.all());
        checks.addAll(RestartChecks.all());
        checks.addAll(KillChecks.all());
        return checks;
    }

    private static List<Check> features() {
        var checks = new ArrayList<Check>();
        checks.addAll(TransactionChecks.all());
        checks.addAll(RetryChecks.all());
        checks.addAll(DelayChecks.all());
        checks.addAll(Versions.features());
        checks.addAll(FilterChecks.all());
        checks.addAll(RequestChecks.all());
        checks.addAll(QueryChecks.all());
        checks.addAll(LiveChecks.all());
        return checks;
    }

    static void run(List<Check> checks, List<String> only) throws Exception {
        var names = Set.copyOf(only);
        var chosen =
                checks.stream()
                        .filter(check -> names.isEmpty() || names.contains(check.name()))
                        .toList();
        Runner.run(chosen);
        // The JVM would not end by itself: some client threads are not daemons.
        System.exit(0);
    }

    private Main() {}
}
