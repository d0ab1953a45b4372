"""The load of the suite `faults`, with librdkafka. suites/fault-ledger.mjs describes its lines.

Arguments: BOOTSTRAP [SETTINGS_AS_JSON SECONDS_BETWEEN_SENDS]
"""
import json
import os
import sys
import threading
import traceback

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

PARTITIONS = range(3)
UNCONFIRMED_MAX = 600
SETTINGS, REST = map(json.loads, sys.argv[2:] or ['{}', '0.003'])
BASE = {'bootstrap.servers': sys.argv[1], 'reconnect.backoff.max.ms': 500, **SETTINGS}
READING = {**BASE, 'enable.auto.commit': False, 'auto.offset.reset': 'earliest', 'fetch.wait.max.ms': 100}

stopped = threading.Event()
printing = threading.Lock()


def say(*words):
    with printing:
        print(*words, flush=True)


def start(work):
    def run():
        try:
            work()
        except BaseException:
            traceback.print_exc()
            os._exit(1)

    threading.Thread(target=run, daemon=True).start()


def send():
    def confirmed(error, record):
        if error:
            say('failed', 'send:', error)
        else:
            say('acked', record.partition(), record.offset(), record.value().decode())

    producer = Producer({**BASE, 'enable.idempotence': True, 'linger.ms': 0})
    count = 0
    while not stopped.wait(REST):
        producer.poll(0)
        if len(producer) < UNCONFIRMED_MAX:
            for partition in PARTITIONS:
                producer.produce('numbers', str(count), partition=partition, on_delivery=confirmed)
            count += 1
    producer.flush()
    say('sent', count)


def repeated(call):
    while True:
        try:
            return call()
        except KafkaException as exception:
            if not exception.args[0].retriable():
                raise


def polled(consumer):
    records = consumer.consume(500, 0.02)
    for error in filter(None, (record.error() for record in records)):
        say('error', 'poll:', error)
    return [record for record in records if not record.error()]


def transact(producer, consumer, records, is_aborted):
    producer.begin_transaction()
    for record in records:
        producer.produce('copies', 'aborted' if is_aborted else record.value(), partition=record.partition())
    ends = {record.partition(): record.offset() + 1 for record in records}
    offsets = [TopicPartition('numbers', partition, end) for partition, end in ends.items()]
    repeated(lambda: producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata()))
    if is_aborted:
        producer.flush()
    repeated(producer.abort_transaction if is_aborted else producer.commit_transaction)


def rewind(consumer):
    for each in consumer.committed(consumer.assignment()):
        consumer.seek(TopicPartition(each.topic, each.partition, each.offset if each.offset >= 0 else OFFSET_BEGINNING))


def transactional():
    producer = Producer({**BASE, 'transactional.id': 'copier'})
    repeated(producer.init_transactions)
    return producer


def copy():
    consumer = Consumer({**READING, 'group.id': 'copier'})
    consumer.subscribe(['numbers'])
    producer = transactional()
    count = 0
    while True:
        records = polled(consumer)
        if not records:
            continue
        count += 1
        try:
            if count % 5 == 0:
                transact(producer, consumer, records, True)
            transact(producer, consumer, records, False)
            say('copied')
        except KafkaException as exception:
            error = exception.args[0]
            if error.txn_requires_abort():
                say('aborted', error)
                repeated(producer.abort_transaction)
            else:
                say('fenced', error)
                producer = transactional()
            rewind(consumer)


def read():
    consumer = Consumer({**READING, 'group.id': 'readers'})
    consumer.subscribe(['copies'])
    while True:
        records = polled(consumer)
        for record in records:
            say('seen', record.partition(), record.offset(), record.value().decode())
        ends = {record.partition(): record.offset() + 1 for record in records}
        offsets = [TopicPartition('copies', partition, end) for partition, end in ends.items()]
        try:
            for each in consumer.commit(offsets=offsets, asynchronous=False) if offsets else []:
                if each.error:
                    say('error', 'commit:', each.error)
                else:
                    say('committed', each.partition, each.offset)
        except KafkaException as exception:
            say('error', 'commit:', exception)


def dump(topic):
    consumer = Consumer({**READING, 'group.id': 'dump', 'enable.partition.eof': True})
    consumer.assign([TopicPartition(topic, partition, 0) for partition in PARTITIONS])
    unread = set(PARTITIONS)
    while unread:
        for record in consumer.consume(1000, 0.1):
            if not record.error():
                say(topic, record.partition(), record.offset(), record.value().decode())
            elif record.error().code() == KafkaError._PARTITION_EOF:
                unread.discard(record.partition())


admin = AdminClient(BASE)
for created in admin.create_topics([NewTopic(name, len(PARTITIONS)) for name in ('numbers', 'copies')]).values():
    created.result()
for work in (send, copy, read, read):
    start(work)
sys.stdin.readline()
stopped.set()
sys.stdin.readline()
dump('numbers')
dump('copies')
os._exit(0)
