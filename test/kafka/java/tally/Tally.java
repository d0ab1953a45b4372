import java.util.Properties;

/** What the programs of the fault scenario `exactly-once` share. A result is `NUMBER KEY COUNT`. */
final class Tally {
    static final String INPUT = "numbers";

    static String keyOf(String number) {
        return Integer.toString(Integer.parseInt(number) % 31);
    }

    /** The clients look for a broker sooner than by default, so that a run has more faults per minute. */
    static Properties settings(String bootstrap, String... pairs) {
        var settings = new Properties();
        settings.put("bootstrap.servers", bootstrap);
        settings.put("request.timeout.ms", "4000");
        settings.put("reconnect.backoff.max.ms", "300");
        settings.put("retry.backoff.max.ms", "300");
        for (int at = 0; at < pairs.length; at += 2) settings.put(pairs[at], pairs[at + 1]);
        return settings;
    }
}
