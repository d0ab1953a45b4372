package interop;

import org.apache.kafka.clients.admin.Admin;

import java.util.Map;

/** The admin client that all checks share. */
final class Admins implements AutoCloseable {
    private static final Admin ADMIN = Admin.create(Map.of("bootstrap.servers", Context.BOOTSTRAP));

    static Admin admin() {
        return ADMIN;
    }

    static void awaitBroker() throws InterruptedException {
        Expect.eventually("a controller", true, () -> ADMIN.describeCluster().controller().get() != null);
    }

    @Override
    public void close() {
        ADMIN.close(java.time.Duration.ZERO);
    }
}
