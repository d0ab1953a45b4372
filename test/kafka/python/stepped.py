"""Runs the steps of suites/failover.mjs: one for each line of the input."""
import sys
import threading

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

COMMON = {'bootstrap.servers': sys.argv[1], 'reconnect.backoff.max.ms': 500}
transactional = None


def say(text):
    sys.stdout.write(text + '\n')
    sys.stdout.flush()


def follow(topic, reset='latest'):
    consumer = Consumer({**COMMON, 'group.id': f'librdkafka-{reset}', 'auto.offset.reset': reset})
    consumer.assign([TopicPartition(topic, 0, 0)])

    def run():
        while True:
            message = consumer.poll()
            if not message.error():
                say(f'{"got" if reset == "latest" else "strict"} {message.value().decode()}')
            elif 'truncation' in message.error().str():
                say('truncated')

    threading.Thread(target=run, daemon=True).start()


def strict(topic):
    follow(topic, 'error')


def begin(topic):
    global transactional
    transactional = Producer({**COMMON, 'transactional.id': 'librdkafka', 'transaction.timeout.ms': 900000})
    transactional.init_transactions()
    transactional.begin_transaction()
    for number in range(1000):
        transactional.produce(topic, f'librdkafka-{number}')
    transactional.flush()


def commit():
    transactional.commit_transaction(60)


def send(topic):
    errors = []
    producer = Producer({**COMMON, 'acks': 'all', 'retries': 0})
    producer.produce(topic, 'one', on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors[0]:
        raise KafkaException(errors[0])


STEPS = {step.__name__: step for step in (follow, strict, begin, commit, send)}
for line in sys.stdin:
    name, *args = line.split()
    try:
        STEPS[name](*args)
        say('done NONE')
    except KafkaException as error:
        say(f'done {error.args[0].name()}')
