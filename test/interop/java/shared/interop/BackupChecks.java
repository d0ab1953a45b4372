package interop;

import interop.Check.Claim;

import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * A lost machine. In place of the kill, the runner makes backups, deletes the store, and starts the
 * broker with a restored one (runner/backup.mjs).
 */
final class BackupChecks {
    static List<Check> all() {
        return List.of(
                Check.acrossKill("backup-acknowledged", BackupChecks::acknowledged),
                Check.acrossKill("backup-offsets", RestartChecks::offsets),
                Check.acrossKill("backup-delays", DelayChecks::over),
                Check.acrossKill("backup-user", BackupChecks::user));
    }

    /** A thread sends during the backups. All that was acknowledged before them is restored. */
    private static Claim acknowledged(Context before) throws Exception {
        var topic = before.topic(4);
        var producer = before.producer();
        var stop = new AtomicBoolean();
        var load = new Thread(() -> KillChecks.sendUntil(stop, producer, topic, "load", new Sent()));
        before.atEnd(() -> stop.set(true));
        load.start();
        var sent = Sent.sync(producer, topic, "before", 200);
        return after -> {
            stop.set(true);
            load.join();
            sent.addAll(RestartChecks.sendPatiently(producer, topic, "after", 20));
            Drain.topic(topic, sent).expectHolds(sent);
        };
    }

    /** The user is not in the settings, so the password comes from the backup. */
    private static Claim user(Context before) throws Exception {
        var topic = before.topic(1);
        var other = before.topic("other", 1);
        var group = before.name("g");
        var user =
                PolicyChecks.user(
                        before,
                        PolicyChecks.allowed("Topic:" + topic, "Pub\",\"Sub"),
                        PolicyChecks.allowed("Group:" + group, "Sub"));
        var sent = Sent.sync(user.producer(before), topic, "before", 5);
        return after -> {
            var inbox = new Inbox();
            var consumer = user.consumer(after, group, topic);
            consumer.registerMessageListener(inbox.orderly());
            consumer.start();
            inbox.expectExactly(sent);
            var again = User.of(after, user.name(), user.secret());
            Expect.equal("code of an allowed send", 0, again.send(topic));
            again.refused("send to another topic", again.trySend(other), other);
        };
    }

    private BackupChecks() {}
}
