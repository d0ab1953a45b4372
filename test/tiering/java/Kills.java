import java.util.List;
import java.util.Scanner;

/** The clients of kill-checks.ts. Each response is the number of acknowledged messages of each client. */
public final class Kills {
    public static void main(String[] none) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> Backlog.fail(error));
        List<KillLoad> loads = List.of();
        for (var input = new Scanner(System.in); input.hasNext(); ) {
            var words = input.nextLine().split(" ");
            if (words[0].equals("start")) loads = List.of(new RemotingKillLoad(words[1]), new KafkaKillLoad(words[2]));
            for (var load : loads) {
                switch (words[0]) {
                    case "start" -> load.start();
                    case "acknowledged" -> load.awaitAcknowledgement();
                    case "forget" -> load.forgetFrom(Long.parseLong(words[1]));
                    case "stop" -> load.stop();
                    case "check" -> load.check();
                    default -> throw new IllegalArgumentException(words[0]);
                }
            }
            System.out.println("@" + String.join(" and ", loads.stream().map(KillLoad::summary).toList()));
        }
        Runtime.getRuntime().halt(0);
    }
}
