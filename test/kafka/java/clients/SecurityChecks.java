package interop;

import static interop.Check.together;
import static interop.Records.*;

import org.apache.kafka.common.errors.GroupAuthorizationException;
import org.apache.kafka.common.errors.SaslAuthenticationException;
import org.apache.kafka.common.errors.TopicAuthorizationException;

import java.util.List;
import java.util.Set;

/** TLS, SASL and permissions. The user `operator` may do all, and `reader` may read what is called `readable`. */
final class SecurityChecks {
    private static final String[] TRUST = {
        "ssl.truststore.type=PEM", "ssl.truststore.location=" + System.getenv("KAFKA_CA"),
    };
    private static final List<String> MECHANISMS = List.of("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512");

    static List<Check> all() {
        return List.of(
                together("tls", context -> exchange(context, Context.with(TRUST, at("KAFKA_TLS", "SSL")))),
                together("sasl-plain", context -> exchange(context, as("operator", "PLAIN"))),
                together("sasl-scram-256", context -> exchange(context, as("operator", "SCRAM-SHA-256"))),
                together("sasl-scram-512", context -> exchange(context, as("operator", "SCRAM-SHA-512"))),
                together("sasl-tls", SecurityChecks::saslWithTls),
                together("sasl-wrong-password", SecurityChecks::wrongPassword),
                together("permissions", SecurityChecks::permissions));
    }

    private static void saslWithTls(Context context) throws Exception {
        var secure = Context.with(TRUST, at("KAFKA_SASL_TLS", "SASL_SSL"));
        exchange(context, Context.with(secure, as("operator", "SCRAM-SHA-512")));
    }

    private static void wrongPassword(Context context) {
        for (var mechanism : MECHANISMS) {
            for (var user : List.of("operator", "nobody")) {
                var admin = context.admin(login(user, "wrong", mechanism));
                refused(SaslAuthenticationException.class, () -> admin.listTopics().names().get());
            }
        }
    }

    private static void permissions(Context context) throws Exception {
        var operator = as("operator", "PLAIN");
        var reader = as("reader", "PLAIN");
        var readable = Context.create(context.admin(operator), "readable", 1);
        var hidden = Context.create(context.admin(operator), "hidden", 1);
        send(context.producer(operator), readable, "v");

        var member = context.consumer(context.inGroup(Context.with(reader, "group.id=readable")));
        member.subscribe(List.of("readable"));
        expect(member, "v");
        member.commitSync();
        Expect.equal("listed topics", Set.of("readable"), context.admin(reader).listTopics().names().get());
        refused(TopicAuthorizationException.class, () -> take(context.reader(hidden, reader), 1));
        refused(GroupAuthorizationException.class, () -> take(context.reader(readable, context.inGroup(reader)), 1));
        var producer = context.producer(Context.with(reader, "enable.idempotence=false"));
        refused(TopicAuthorizationException.class, () -> send(producer, readable, "no"));
        refused(TopicAuthorizationException.class, () -> context.admin(reader).deleteTopics(List.of("readable")).all().get());
    }

    private static void exchange(Context context, String... settings) throws Exception {
        var partition = Context.create(context.admin(settings), context.name, 1);
        var values = numbered("x".repeat(1000), 100);
        var producer = context.transactional(context.name, settings);
        producer.beginTransaction();
        send(producer, partition, values);
        producer.commitTransaction();
        var consumer = context.subscriber(settings);
        expect(consumer, values);
        consumer.commitSync();
    }

    static String[] as(String user, String mechanism) {
        return login(user, user + "-secret", mechanism);
    }

    private static String[] login(String user, String password, String mechanism) {
        var module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
        var jaas = "sasl.jaas.config=org.apache.kafka.common.security.%s required username=\"%s\" password=\"%s\";";
        return Context.with(at("KAFKA_SASL", "SASL_PLAINTEXT"), "sasl.mechanism=" + mechanism, jaas.formatted(module, user, password));
    }

    private static String[] at(String variable, String protocol) {
        return new String[] {"bootstrap.servers=" + System.getenv(variable), "security.protocol=" + protocol};
    }

    private SecurityChecks() {}
}
