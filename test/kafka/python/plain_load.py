"""The load of the suite `paused-slave`. It sends numbers until it gets a line, and prints what is stored. Argument: BOOTSTRAP"""
import json
import sys
import threading

from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

PARTITIONS = range(3)
BASE = {'bootstrap.servers': sys.argv[1]}
# by topic
SETTINGS = {'defaults': {}, 'impatient': {'enable.idempotence': True, 'message.timeout.ms': 5000}}


def stored(topic):
    consumer = Consumer({**BASE, 'group.id': 'dump', 'enable.partition.eof': True})
    consumer.assign([TopicPartition(topic, partition, 0) for partition in PARTITIONS])
    unread = set(PARTITIONS)
    while unread:
        for record in consumer.consume(1000, 0.1):
            if not record.error():
                yield int(record.value())
            elif record.error().code() == KafkaError._PARTITION_EOF:
                unread.discard(record.partition())
    consumer.close()


def delivered(error, record):
    if not error:
        acked[record.topic()].append(int(record.value()))
        print('acked', record.topic(), flush=True)


admin = AdminClient(BASE)
for created in admin.create_topics([NewTopic(topic, len(PARTITIONS)) for topic in SETTINGS]).values():
    created.result()
producers = {topic: Producer({**BASE, **own}) for topic, own in SETTINGS.items()}
acked = {topic: [] for topic in SETTINGS}
reading = threading.Thread(target=sys.stdin.readline, daemon=True)
reading.start()
number = 0
while reading.is_alive():
    for topic, producer in producers.items():
        producer.produce(topic, str(number), partition=number % len(PARTITIONS), on_delivery=delivered)
        producer.poll(0)
    number += 1
    reading.join(0.005)
for topic, producer in producers.items():
    producer.flush()
print('result', json.dumps({topic: {'acked': acked[topic], 'stored': list(stored(topic))} for topic in SETTINGS}))
