package ternmq.bench;

import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.HdrHistogram.Recorder;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** Producers that send as fast as the server responds. */
final class SendLoads {
    private interface Sending {
        SendResult send() throws Exception;
    }

    /** Threads that share one producer. Each waits for the response before it sends again. */
    static void sync(Bench bench, int threads, int sizeBytes) throws Exception {
        String topic = bench.cluster().newTopic("send");
        DefaultMQProducer producer = bench.producer();
        byte[] body = Bench.body(sizeBytes);
        closedLoop(bench, threads, 1, () -> producer.send(new Message(topic, body)));
        bench.checkStored(topic);
        producer.shutdown();
    }

    /** Like `sync`, but warm-up and window end early after 2 GiB each, so that the disk does not fill. */
    static void large(Bench bench, int threads, int sizeBytes) throws Exception {
        bench.load().limitPhases((2L << 30) / sizeBytes);
        sync(bench, threads, sizeBytes);
    }

    /** Like `sync`, but sends to many topics in turn. All routes are fetched before the window. */
    static void manyTopics(Bench bench, int threads, int sizeBytes) throws Exception {
        long startNs = System.nanoTime();
        String[] topics = bench.cluster().newTopics("m", bench.settings().topics, 4).toArray(String[]::new);
        bench.result().put("topics", topics.length).put("createTopicsS", (System.nanoTime() - startNs) / 1e9);
        DefaultMQProducer producer = bench.producer();
        byte[] body = Bench.body(sizeBytes);
        for (String topic : topics) bench.load().succeeded(producer.send(new Message(topic, body)));
        AtomicInteger next = new AtomicInteger();
        closedLoop(bench, threads, 1, () -> {
            String topic = topics[Math.floorMod(next.getAndIncrement(), topics.length)];
            return producer.send(new Message(topic, body));
        });
        producer.shutdown();
    }

    /** Counts single messages. The latency is that of a batch. */
    static void batch(Bench bench, int threads, int count, int sizeBytes) throws Exception {
        String topic = bench.cluster().newTopic("batch");
        DefaultMQProducer producer = bench.producer();
        byte[] body = Bench.body(sizeBytes);
        bench.result().put("latencyOf", "a batch of " + count);
        closedLoop(bench, threads, count, () -> producer.send(Bench.batch(topic, body, count)));
        bench.checkStored(topic);
        producer.shutdown();
    }

    /** Half message, local transaction and commit. No transaction needs a check. */
    static void transaction(Bench bench, int threads, int sizeBytes) throws Exception {
        String topic = bench.cluster().newTopic("tx");
        TransactionMQProducer producer =
            new TransactionMQProducer("bench_tx_" + bench.settings().id, bench.cluster().signer());
        producer.setTransactionListener(new AlwaysCommit());
        bench.start(producer);
        byte[] body = Bench.body(sizeBytes);
        closedLoop(bench, threads, 1, () -> producer.sendMessageInTransaction(new Message(topic, body), null));
        bench.checkStored(topic); // the topic contains committed messages only
        producer.shutdown();
    }

    private static void closedLoop(Bench bench, int threads, int messagesPerSend, Sending sending) throws Exception {
        Load load = bench.load();
        load.closedLoop(threads, (thread, latencyUs) -> {
            while (load.goesOn()) {
                long startNs = System.nanoTime();
                try {
                    if (!load.succeeded(sending.send())) continue;
                    load.acknowledge(messagesPerSend);
                    if (load.isMeasured()) latencyUs.recordValue((System.nanoTime() - startNs) / 1000);
                } catch (Exception e) {
                    load.fail(e);
                }
            }
        });
    }

    /** Two threads keep a number of sends in flight. Responses arrive in callbacks. */
    static void async(Bench bench, int inFlight, int sizeBytes) throws Exception {
        Load load = bench.load();
        String topic = bench.cluster().newTopic("async");
        DefaultMQProducer producer = bench.producer();
        byte[] body = Bench.body(sizeBytes);
        Semaphore free = new Semaphore(inFlight);
        Recorder latencyUs = Load.recorder();
        Runnable sender = () -> {
            while (load.goesOn()) {
                free.acquireUninterruptibly();
                try {
                    producer.send(new Message(topic, body), new ResponseCallback(load, free, latencyUs, () -> { }));
                } catch (Exception e) {
                    free.release();
                    load.fail(e);
                }
            }
        };
        Thread[] senders = {new Thread(sender, "load-0"), new Thread(sender, "load-1")};
        for (Thread thread : senders) thread.start();
        load.runWindow();
        for (Thread thread : senders) thread.join();
        if (!free.tryAcquire(inFlight, 20, TimeUnit.SECONDS)) bench.result().problem("sends without a response");
        bench.result().putLatency("latency", latencyUs.getIntervalHistogram());
        bench.checkStored(topic);
        producer.shutdown();
    }

    /** Handles the response to one asynchronous send: releases its permit and counts it. */
    static final class ResponseCallback implements SendCallback {
        private final Load load;
        private final Semaphore free;
        private final Recorder latencyUs;
        private final Runnable onStored;
        private final long startNs = System.nanoTime();

        ResponseCallback(Load load, Semaphore free, Recorder latencyUs, Runnable onStored) {
            this.load = load;
            this.free = free;
            this.latencyUs = latencyUs;
            this.onStored = onStored;
        }

        @Override
        public void onSuccess(SendResult sent) {
            free.release();
            if (!load.succeeded(sent)) return;
            onStored.run();
            load.acknowledge(1);
            if (load.isMeasured()) latencyUs.recordValue((System.nanoTime() - startNs) / 1000);
        }

        @Override
        public void onException(Throwable e) {
            free.release();
            load.fail(e);
        }
    }

    private static final class AlwaysCommit implements TransactionListener {
        @Override
        public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
            return LocalTransactionState.COMMIT_MESSAGE;
        }

        @Override
        public LocalTransactionState checkLocalTransaction(MessageExt message) {
            return LocalTransactionState.COMMIT_MESSAGE;
        }
    }

    private SendLoads() { }
}
