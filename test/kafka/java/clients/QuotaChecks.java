package interop;

import static interop.Check.together;
import static interop.Records.*;

import java.util.ArrayList;
import java.util.List;

/**
 * A client beyond its quota is told to wait, and loses nothing. TernMQ limits the topic with the name
 * of the check, and Kafka the client id.
 */
final class QuotaChecks {
    private static final String FILLER = "x".repeat(20_000);

    static List<Check> all() {
        return List.of(together("quota-send", QuotaChecks::sending), together("quota-fetch", QuotaChecks::fetching));
    }

    private static void sending(Context context) throws Exception {
        var partition = context.topic(1);
        var producer = context.producer("client.id=" + context.name);
        var sent = new ArrayList<String>();
        Expect.eventually(
                "throttled",
                true,
                () -> {
                    var values = numbered(FILLER + sent.size(), 4);
                    sent.addAll(values);
                    send(producer, partition, values);
                    return metric(producer.metrics(), "produce-throttle-time-max") > 0;
                });
        expect(context.reader(partition), sent);
    }

    private static void fetching(Context context) throws Exception {
        var partition = context.topic(1);
        var producer = context.producer();
        var reader = context.reader(partition, "client.id=" + context.name, "max.partition.fetch.bytes=30000");
        Expect.eventually(
                "throttled",
                true,
                () -> {
                    var values = numbered(FILLER, 4);
                    send(producer, partition, values);
                    expect(reader, values);
                    return metric(reader.metrics(), "fetch-throttle-time-max") > 0;
                });
    }

    private QuotaChecks() {}
}
