"""Clients of librdkafka for the checks, and the report to the runner (test/interop/runner/program.mjs)."""
import os
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition, libversion
from confluent_kafka.admin import AdminClient, NewTopic, OffsetSpec

SECONDS_MAX = 90
SIDE_BY_SIDE = 8
BASE = {'bootstrap.servers': os.environ['KAFKA_PLAIN']}

checks = {}


def check(function):
    checks[function.__name__.replace('_', '-')] = function
    return function


def equal(expected, actual):
    assert expected == actual, f'expected {expected!r:.300}, got {actual!r:.300}'


def eventually(expected, probe):
    """Waits until the probe returns the expected value. An error of the client counts as another value."""
    deadline = time.monotonic() + SECONDS_MAX
    while True:
        try:
            actual = probe()
        except KafkaException as error:
            actual = error
        if actual == expected or time.monotonic() > deadline:
            return equal(expected, actual)
        time.sleep(0.02)


def refused(name, action):
    try:
        action()
    except KafkaException as error:
        return equal(name, error.args[0].name())
    raise AssertionError(f'expected {name}, but it succeeded')


def result(futures):
    """The result of an admin call for one object."""
    [future] = futures.values()
    return future.result(SECONDS_MAX)


def numbered(stem, count):
    return [f'{stem}{at}'.encode() for at in range(count)]


def send(producer, topic, values, partition=0):
    """Sends values, or dicts with the arguments of produce(). Returns their offsets."""
    reports = []
    for value in values:
        record = value if isinstance(value, dict) else {'value': value}
        producer.produce(topic, partition=partition, on_delivery=lambda *report: reports.append(report), **record)
    equal(0, producer.flush(SECONDS_MAX))
    for error, _ in reports:
        if error:
            raise KafkaException(error)
    return [message.offset() for _, message in reports]


def take(consumer, count):
    messages = []
    deadline = time.monotonic() + SECONDS_MAX
    while len(messages) < count and time.monotonic() < deadline:
        for message in consumer.consume(count - len(messages), 0.1):
            if message.error():
                raise KafkaException(message.error())
            messages.append(message)
    equal(count, len(messages))
    return messages


def expect(consumer, values):
    """Checks that the next records have these values. Returns their offsets."""
    messages = take(consumer, len(values))
    equal(values, [message.value() for message in messages])
    return [message.offset() for message in messages]


class Clients:
    """The clients of a check. Its name is that of its topic, its group and its transactional id."""

    def __init__(self, name):
        self.name = name
        self.access = BASE
        self.members = []
        self.admins = []

    def admin(self):
        # a client that is collected fails its calls
        self.admins.append(AdminClient(self.access))
        return self.admins[-1]

    def topic(self, partitions=1, **options):
        admin = self.admin()
        result(admin.create_topics([NewTopic(self.name, partitions, 1, **options)]))
        for at in range(partitions):
            end = {TopicPartition(self.name, at): OffsetSpec.latest()}
            eventually(0, lambda: result(admin.list_offsets(end)).offset)
        return self.name

    def producer(self, settings=None):
        return Producer({**self.access, **(settings or {})})

    def transactional(self, settings=None):
        producer = self.producer({'transactional.id': self.name, **(settings or {})})
        producer.list_topics(self.name, SECONDS_MAX)
        producer.init_transactions(SECONDS_MAX)
        return producer

    def consumer(self, settings=None):
        defaults = {'group.id': self.name, 'auto.offset.reset': 'earliest', 'enable.auto.commit': False}
        return Consumer({**self.access, **defaults, **(settings or {})})

    def reader(self, settings=None):
        consumer = self.consumer(settings)
        consumer.assign([TopicPartition(self.name, 0, 0)])
        return consumer

    def subscriber(self, settings=None):
        consumer = self.consumer(settings)
        consumer.subscribe([self.name])
        return consumer

    def member(self, settings=None):
        self.members.append(Member(self, settings or {}))
        return self.members[-1]


class Member:
    """A member of the group of a check, which polls in its own thread. It commits automatically."""

    def __init__(self, clients, settings):
        self.partitions = set()
        self.revoked = []
        self.values = []
        self.is_closed = False
        timing = {} if 'group.protocol' in settings else {'heartbeat.interval.ms': 300}
        consumer = clients.consumer({'enable.auto.commit': True, **timing, **settings})
        consumer.subscribe([clients.name], on_assign=self.on_assign, on_revoke=self.on_revoke)
        self.thread = threading.Thread(target=self.poll, args=[consumer])
        self.thread.start()

    def on_assign(self, _, assigned):
        self.partitions |= {each.partition for each in assigned}

    def on_revoke(self, _, taken):
        self.revoked += [each.partition for each in taken]
        self.partitions -= {each.partition for each in taken}

    def poll(self, consumer):
        while not self.is_closed:
            message = consumer.poll(0.1)
            if message is not None:
                self.values.append(str(message.error()).encode() if message.error() else message.value())
        consumer.close()

    def having(self, count):
        eventually(count, lambda: len(self.partitions))
        return self

    def close(self):
        self.is_closed = True
        self.thread.join()


def report(line):
    os.write(1, f'{line}\n'.encode())


def run_check(name):
    clients = Clients(name)
    start = time.monotonic()
    try:
        checks[name](clients)
        report(f'@ok {name} {round((time.monotonic() - start) * 1000)}')
    except Exception:
        report(f'@not-ok {name} ' + traceback.format_exc().replace('\n', ' | '))
    for member in clients.members:
        member.is_closed = True


def run_checks():
    """Runs the checks that the arguments name, or all."""
    names = [name for name in checks if name in sys.argv[1:] or len(sys.argv) == 1]
    # the early access of the consumer protocol has no patterns, and replaces assignments without calling on_revoke
    if libversion()[0].startswith('2.6.'):
        names = [name for name in names if not name.startswith('consumer-')]
    report('@plan ' + ' '.join(names))
    with ThreadPoolExecutor(SIDE_BY_SIDE) as threads:
        threads.map(run_check, names)
    os._exit(0)
