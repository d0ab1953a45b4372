package interop;

import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.message.MessageView;

import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.stream.Collectors;

/** What handlers have seen, in order. */
final class GrpcSeen {
    private final Collection<String> texts = new ConcurrentLinkedQueue<>();

    /** A handler that accepts all messages. */
    ConsumeResult accept(MessageView message) {
        add(GrpcClients.text(message));
        return ConsumeResult.SUCCESS;
    }

    void add(String text) {
        texts.add(text);
    }

    List<String> list() {
        return List.copyOf(texts);
    }

    /** Waits until there are at least this many. */
    List<String> await(int count) throws InterruptedException {
        Expect.eventually("handled messages", count, () -> Math.min(count, texts.size()));
        return list();
    }

    /** Waits until all these are there. Ignores duplicates and others. */
    void awaitAll(Collection<String> expected) throws InterruptedException {
        Expect.eventually(
                "some missing messages of " + expected.size(), Set.of(), () -> missing(expected));
    }

    private Set<String> missing(Collection<String> expected) {
        var seen = Set.copyOf(texts);
        return expected.stream()
                .filter(text -> !seen.contains(text))
                .limit(5)
                .collect(Collectors.toSet());
    }
}
