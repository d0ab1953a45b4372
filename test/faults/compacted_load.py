"""Writes transactions to a compacted topic, for the suite kafka-full-disk. Argument: BOOTSTRAP

Prints `stored` after each commit. The input `abandon` leaves a transaction open, and sends 16 MB to another topic; the answer
is `abandoned`. That transaction times out 20 s after its beginning.
The input `audit` reads the topic, prints `audited RECORDS of SENT`, and ends.
"""
import os
import queue
import sys
import threading
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

KEYS = [f'key-{index}' for index in range(8)]
PADDING = ' ' + 'x' * 2000
BASE = {'bootstrap.servers': sys.argv[1], 'reconnect.backoff.max.ms': 500}


def repeated(call):
    while True:
        try:
            return call()
        except KafkaException as exception:
            if not exception.args[0].retriable():
                raise


def transactional(name, timeout_ms):
    producer = Producer({**BASE, 'transactional.id': name, 'transaction.timeout.ms': timeout_ms})
    repeated(producer.init_transactions)
    return producer


def begin(producer, value, keys):
    producer.begin_transaction()
    for key in keys:
        producer.produce('state', value + PADDING, key)
    producer.flush()


def store(producer, number):
    """Commits the number for each key, and for one that no later transaction writes."""
    while True:
        try:
            begin(producer, str(number), [*KEYS, f'once-{number}'] if number % 50 == 0 else KEYS)
            return repeated(producer.commit_transaction)
        except KafkaException as exception:
            if not exception.args[0].txn_requires_abort():
                raise
            repeated(producer.abort_transaction)


def audit(count):
    consumer = Consumer({**BASE, 'group.id': 'audit', 'enable.partition.eof': True, 'auto.offset.reset': 'error'})
    consumer.assign([TopicPartition('state', 0, 0)])
    last, read = {}, 0
    while True:
        record = consumer.poll()
        if record.error():
            if record.error().code() == KafkaError._PARTITION_EOF:
                break
            assert record.error().code() != KafkaError._AUTO_OFFSET_RESET, record.error()
            continue
        key, value = record.key().decode(), record.value().decode().removesuffix(PADDING)
        assert value.isdigit() and int(value) > last.get(key, -1), f'{key} has {value} at offset {record.offset()}'
        last[key] = int(value)
        read += 1
    once = {f'once-{number}': number for number in range(0, count, 50)}
    assert last == {**dict.fromkeys(KEYS, count - 1), **once}, f'after {count} commits: {last}'
    print('audited', read, 'of', count * len(KEYS) + len(once), flush=True)


admin = AdminClient(BASE)
for created in admin.create_topics([NewTopic('state', 1, config={'cleanup.policy': 'compact'}), NewTopic('filler', 1)]).values():
    created.result()
# a full disk would delete the records of the other load
forever = [ConfigEntry('retention.ms', '-1', incremental_operation=AlterConfigOpType.SET)]
for name in ('numbers', 'copies'):
    for changed in admin.incremental_alter_configs([ConfigResource('topic', name, incremental_configs=forever)]).values():
        changed.result()

commands = queue.SimpleQueue()
threading.Thread(target=lambda: [commands.put(line.strip()) for line in sys.stdin], daemon=True).start()
writer = transactional('writer', 120_000)
# a batch must fit into a log file
filler = Producer({**BASE, 'batch.size': 100_000})
count = 0
while True:
    store(writer, count)
    count += 1
    print('stored', flush=True)
    time.sleep(0.02)
    command = '' if commands.empty() else commands.get()
    if command == 'abandon':
        abandoning = transactional('abandoning', 20_000)
        begin(abandoning, 'abandoned', KEYS)
        for _ in range(8000):
            filler.produce('filler', PADDING)
        filler.flush()
        print('abandoned', flush=True)
    if command == 'audit':
        audit(count)
        os._exit(0)
