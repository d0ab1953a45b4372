"""Checks with librdkafka, through confluent-kafka."""
import json
import os
import random
import time

from confluent_kafka import OFFSET_INVALID, ConsumerGroupState, ConsumerGroupTopicPartitions, TopicCollection, TopicPartition
from confluent_kafka.admin import AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic

from clients import SECONDS_MAX, check, equal, eventually, expect, numbered, refused, result, run_checks, send, take

TRUST = {'ssl.ca.location': os.environ['KAFKA_CA']}
CONSUMER_PROTOCOL = {'group.protocol': 'consumer'}
NODE_COUNT = int(os.environ['KAFKA_GROUPS']) * int(os.environ['KAFKA_REPLICAS'])
FILLER = b'x' * 20_000


def exchange(clients, settings=None):
    values = numbered('the same words again ', 1000) + [random.randbytes(200_000), b'0123456789' * 50_000]
    equal(list(range(1002)), send(clients.producer(settings), clients.topic(), values))
    consumer = clients.subscriber()
    equal(list(range(1002)), expect(consumer, values))
    consumer.close()


def compressed(clients, codec):
    """librdkafka silently sends uncompressed if it thinks that the broker lacks the codec."""
    sizes = []
    statistics = {'statistics.interval.ms': 100, 'stats_cb': lambda text: sizes.append(json.loads(text))}
    producer = clients.producer({'compression.type': codec, **statistics})
    values = numbered('the same words again ', 1000) + [random.randbytes(100_000), b'0123456789' * 50_000]
    send(producer, clients.topic(), values)
    expect(clients.reader(), values)
    sizes.clear()
    eventually(True, lambda: producer.poll(0.1) >= 0 and len(sizes) > 1)
    assert sizes[-1]['tx_bytes'] < 400_000, f"{sizes[-1]['tx_bytes']} bytes were sent"


def login(mechanism, password='operator-secret'):
    return {
        'bootstrap.servers': os.environ['KAFKA_SASL'],
        'security.protocol': 'SASL_PLAINTEXT',
        'sasl.mechanism': mechanism,
        'sasl.username': 'operator',
        'sasl.password': password,
    }


def transact(producer, topic, *values):
    producer.begin_transaction()
    send(producer, topic, values)


def rebalance(clients, strategy, revoked_count):
    topic = clients.topic(4)
    producer = clients.producer()
    settings = {'partition.assignment.strategy': strategy}
    first = clients.member(settings).having(4)
    second = clients.member(settings).having(2)
    first.having(2)
    equal(revoked_count, len(first.revoked))
    for at, value in enumerate(numbered('a', 4)):
        send(producer, topic, [value], at)
    eventually((2, 2), lambda: (len(first.values), len(second.values)))
    second.close()
    first.having(4)
    for at, value in enumerate(numbered('b', 4)):
        send(producer, topic, [value], at)
    eventually(numbered('a', 4) + numbered('b', 4), lambda: sorted(first.values + second.values))


@check
def transaction_timeout(clients):
    topic = clients.topic()
    producer = clients.transactional({'transaction.timeout.ms': 8000})
    transact(producer, topic, b'forgotten')
    send(clients.producer(), topic, [b'after'])
    expect(clients.reader(), [b'after'])
    refused('_FENCED', lambda: producer.commit_transaction(SECONDS_MAX))


@check
def producer_defaults(clients):
    exchange(clients)


@check
def invalid_records(clients):
    """In a pattern, k is a record without a key, t one with a time in 1970, b both, and a dot a valid one."""
    settings = {'cleanup.policy': 'compact', 'compression.type': 'lz4', 'message.timestamp.before.max.ms': '3600000'}
    topic = clients.topic(config=settings)
    letters = {'_INVALID_DIFFERENT_RECORD': '.', 'INVALID_RECORD': 'R', 'INVALID_TIMESTAMP': 'T'}
    # if only one record is named, librdkafka gives its error to all
    cases = {'.k..': 'RRRR', 't...': 'TTTT', '...b': 'RRRR', 'k.k.': 'R.R.', '.t.t': '.R.R', '.kt.': '.RR.'}
    for codec in 'none', 'gzip':
        producer = clients.producer({'compression.type': codec, 'linger.ms': 60_000, 'batch.num.messages': 4})
        send(producer, topic, [{'key': 'k', 'value': b'valid'}] * 4)
        for pattern, expected in cases.items():
            errors = []
            for kind in pattern:
                record = {'key': None if kind in 'kb' else 'k', 'timestamp': 1 if kind in 'tb' else 0}
                producer.produce(topic, FILLER, partition=0, on_delivery=lambda error, _: errors.append(error), **record)
            equal(0, producer.flush(SECONDS_MAX))
            equal(expected, ''.join(letters.get(error.name(), error.name()) for error in errors))


@check
def idempotent(clients):
    exchange(clients, {'enable.idempotence': True, 'batch.num.messages': 10})


@check
def gzip(clients):
    compressed(clients, 'gzip')


@check
def snappy(clients):
    compressed(clients, 'snappy')


@check
def lz4(clients):
    compressed(clients, 'lz4')


@check
def zstd(clients):
    compressed(clients, 'zstd')


@check
def records(clients):
    sent = [
        {'key': b'k', 'value': b'v', 'headers': [('z', 'ü'.encode()), ('a', b'1')], 'timestamp': 1_700_000_000_000},
        {'key': None, 'value': None, 'headers': [('null', None), ('empty', b'')], 'timestamp': 1},
        {'key': b'\0\1\xff', 'value': b'\0\2', 'headers': [('twice', b'\1'), ('twice', b'2')], 'timestamp': 5},
        {'key': b'', 'value': b'', 'headers': [], 'timestamp': 1_700_000_000_001},
    ]
    send(clients.producer(), clients.topic(), sent)
    for record, got in zip(sent, take(clients.reader({'check.crcs': True}), len(sent))):
        equal(list(record.values()), [got.key(), got.value(), got.headers() or [], got.timestamp()[1]])


@check
def offsets_by_time(clients):
    topic = clients.topic()
    base = int(time.time() * 1000) - 60_000
    send(clients.producer(), topic, [{'value': b'v', 'timestamp': base + ms} for ms in [100, 300, 200, 900]])
    consumer = clients.consumer()
    searches = [[TopicPartition(topic, 0, base + ms)] for ms in [0, 200, 301, 901]]
    equal([0, 1, 3, -1], [consumer.offsets_for_times(each, SECONDS_MAX)[0].offset for each in searches])
    equal((0, 4), consumer.get_watermark_offsets(TopicPartition(topic, 0), SECONDS_MAX))


@check
def retention_by_record_time(clients):
    """Kafka deletes whole segments, so each record fills one."""
    day_ms = 86_400_000
    now_ms = int(time.time() * 1000)
    topic = clients.topic(1, config={'retention.ms': str(7 * day_ms), 'segment.bytes': str(2**20)})
    producer, consumer = clients.producer(), clients.consumer()
    for days in [10, 8, 6, 9, 0]:
        send(producer, topic, [{'value': b'v' * 600_000, 'timestamp': now_ms - days * day_ms}])
    eventually((2, 5), lambda: consumer.get_watermark_offsets(TopicPartition(topic, 0), SECONDS_MAX))


@check
def long_polling(clients):
    topic = clients.topic()
    producer = clients.producer()
    reader = clients.reader({'fetch.wait.max.ms': 200_000, 'socket.timeout.ms': 220_000})
    for value in numbered('v', 3):
        equal(None, reader.poll(0.3))
        send(producer, topic, [value])
        expect(reader, [value])


@check
def group_eager(clients):
    rebalance(clients, 'range', 4)


@check
def group_cooperative(clients):
    rebalance(clients, 'cooperative-sticky', 2)


@check
def group_static(clients):
    clients.topic(4)
    staying = clients.member({'group.instance.id': 'staying'}).having(4)
    going = clients.member({'group.instance.id': 'going'}).having(2)
    staying.having(2)
    partitions, revoked = set(going.partitions), list(staying.revoked)
    going.close()
    equal(partitions, clients.member({'group.instance.id': 'going'}).having(2).partitions)
    equal(revoked, staying.revoked)


def migration(clients, strategy):
    """A running group changes to the consumer protocol, and back. Each record arrives once."""
    topic, producer, admin = clients.topic(4), clients.producer(), clients.admin()
    classic = {'partition.assignment.strategy': strategy}
    sent = []
    for settings, kind in [(classic, 'CLASSIC'), (CONSUMER_PROTOCOL, 'CONSUMER'), (classic, 'CLASSIC')]:
        member = clients.member(settings)
        for former in clients.members[-2:-1]:
            member.having(2)
            former.having(2).close()
        member.having(4)

        def listed():
            groups = admin.list_consumer_groups().result(SECONDS_MAX).valid
            return [(each.type.name, each.state.name) for each in groups if each.group_id == topic]

        eventually([(kind, 'STABLE')], listed)
        for partition, value in enumerate(numbered(len(clients.members), 4)):
            send(producer, topic, [value], partition)
            sent.append(value)
        eventually(sent, lambda: sorted(value for each in clients.members for value in each.values))


@check
def consumer_from_eager(clients):
    migration(clients, 'range')


@check
def consumer_from_cooperative(clients):
    migration(clients, 'cooperative-sticky')


@check
def consumer_static(clients):
    clients.topic(4)
    static = {**CONSUMER_PROTOCOL, 'group.instance.id': 'going'}
    staying = clients.member(CONSUMER_PROTOCOL).having(4)
    going = clients.member(static).having(2)
    partitions = set(going.partitions)
    going.close()
    equal(partitions, clients.member(static).having(2).partitions)
    equal(partitions, set(staying.revoked))


@check
def consumer_pattern(clients):
    send(clients.producer(), clients.topic(), [b'a'])
    consumer = clients.consumer(CONSUMER_PROTOCOL)
    consumer.subscribe([f'^{clients.name[:-1]}[a-z]'])
    expect(consumer, [b'a'])
    equal([1], [each.offset for each in consumer.commit(asynchronous=False)])
    consumer.close()


@check
def admin_topics(clients):
    topic = clients.topic(2, config={'retention.ms': '3600000'})
    admin = clients.admin()
    refused('TOPIC_ALREADY_EXISTS', clients.topic)
    result(admin.create_partitions([NewPartitions(topic, 3)]))
    eventually(3, lambda: len(admin.list_topics(timeout=SECONDS_MAX).topics[topic].partitions))

    def retention():
        return result(admin.describe_configs([ConfigResource('topic', topic)]))['retention.ms'].value

    equal('3600000', retention())
    change = ConfigEntry('retention.ms', '7200000', incremental_operation=AlterConfigOpType.SET)
    result(admin.incremental_alter_configs([ConfigResource('topic', topic, incremental_configs=[change])]))
    eventually('7200000', retention)
    equal(NODE_COUNT, len(admin.describe_cluster().result(SECONDS_MAX).nodes))
    result(admin.delete_topics([topic]))
    eventually(False, lambda: topic in admin.list_topics(timeout=SECONDS_MAX).topics)


@check
def recreated_topic(clients):
    """librdkafka ignores a partition whose leader epoch has fallen. With several groups, their epochs can differ."""
    admin, producer = clients.admin(), clients.producer({'allow.auto.create.topics': False})
    for count in (4, 2, 4):
        topic = clients.topic(count)
        eventually(count, lambda: len(producer.list_topics(topic, SECONDS_MAX).topics[topic].partitions))
        for partition in range(count):
            equal([0], send(producer, topic, [b'x'], partition))
        result(admin.delete_topics([topic]))
        eventually(False, lambda: topic in admin.list_topics(timeout=SECONDS_MAX).topics)


@check
def replicas_on_all_brokers(clients):
    admin = clients.admin()
    count = len(admin.list_topics(timeout=SECONDS_MAX).brokers)
    refused('INVALID_REPLICATION_FACTOR', lambda: result(admin.create_topics([NewTopic(clients.name, 1, count + 1)])))
    result(admin.create_topics([NewTopic(clients.name, 1, count)]))
    equal([0], send(clients.producer(), clients.name, [b'x']))
    replicas = admin.list_topics(clients.name, SECONDS_MAX).topics[clients.name].partitions[0].replicas
    equal(int(os.environ['KAFKA_REPLICAS']), len(replicas))


@check
def short_topic_names(clients):
    """librdkafka reserves memory for metadata by the size of the response, which short names make small."""
    admin = clients.admin()
    names = [f't{at}' for at in range(40)]

    def errors():
        futures = admin.describe_topics(TopicCollection(names)).values()
        return {error and error.args[0].name() for error in (each.exception(SECONDS_MAX) for each in futures)}

    equal({'UNKNOWN_TOPIC_OR_PART'}, errors())
    admin.create_topics([NewTopic(name, 1, 1) for name in names])
    eventually({None}, errors)
    send(clients.producer(), names[-1], [b'a'])
    consumer = clients.consumer()
    consumer.subscribe(names)
    expect(consumer, [b'a'])
    consumer.close()


@check
def cluster_id(clients):
    admin = clients.admin()
    equal(admin.list_topics(timeout=SECONDS_MAX).cluster_id, admin.describe_cluster().result(SECONDS_MAX).cluster_id)


@check
def authorized_operations(clients):
    admin = clients.admin()
    topic = result(admin.describe_topics(TopicCollection([clients.topic()]), include_authorized_operations=True))
    expected = 'ALTER ALTER_CONFIGS CREATE DELETE DESCRIBE DESCRIBE_CONFIGS READ WRITE'
    equal(expected.split(), sorted(each.name for each in topic.authorized_operations))
    cluster = admin.describe_cluster(include_authorized_operations=True).result(SECONDS_MAX)
    assert 'DESCRIBE' in [each.name for each in cluster.authorized_operations]


@check
def admin_delete_records(clients):
    topic = clients.topic()
    send(clients.producer(), topic, [b'a', b'b', b'c'])
    equal(2, result(clients.admin().delete_records([TopicPartition(topic, 0, 2)])).low_watermark)
    expect(clients.reader(), [b'c'])


@check
def admin_groups(clients):
    name = clients.topic()
    admin = clients.admin()
    send(clients.producer(), name, [b'a', b'b', b'c'])
    result(admin.alter_consumer_group_offsets([ConsumerGroupTopicPartitions(name, [TopicPartition(name, 0, 1)])]))
    member = clients.member()
    eventually([b'b', b'c'], lambda: member.values)
    group = result(admin.describe_consumer_groups([name]))
    equal((ConsumerGroupState.STABLE, 'range', 1), (group.state, group.partition_assignor, len(group.members)))

    def is_listed():
        return name in [each.group_id for each in admin.list_consumer_groups().result(SECONDS_MAX).valid]

    equal(True, is_listed())
    refused('NON_EMPTY_GROUP', lambda: result(admin.delete_consumer_groups([name])))
    member.close()
    offsets = result(admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(name)]))
    equal([3], [each.offset for each in offsets.topic_partitions])
    result(admin.delete_consumer_groups([name]))
    equal(False, is_listed())


@check
def transactions(clients):
    topic = clients.topic()
    producer = clients.transactional()
    transact(producer, topic, b'a')
    producer.commit_transaction(SECONDS_MAX)
    transact(producer, topic, b'no')
    producer.abort_transaction(SECONDS_MAX)
    transact(producer, topic, b'b')
    expect(clients.reader({'isolation.level': 'read_uncommitted'}), [b'a', b'no', b'b'])
    reader = clients.reader()
    expect(reader, [b'a'])
    equal(None, reader.poll(1))
    producer.commit_transaction(SECONDS_MAX)
    equal([4], expect(reader, [b'b']))


@check
def transaction_fencing(clients):
    topic = clients.topic()
    old = clients.transactional()
    transact(old, topic, b'old')
    new = clients.transactional()
    transact(new, topic, b'new')
    new.commit_transaction(SECONDS_MAX)
    refused('_FENCED', lambda: old.commit_transaction(SECONDS_MAX))
    expect(clients.reader(), [b'new'])


@check
def transaction_offsets(clients):
    topic = clients.topic()
    send(clients.producer(), topic, [b'a', b'b'])
    consumer = clients.subscriber()
    expect(consumer, [b'a', b'b'])
    producer = clients.transactional()
    for offset, end in [(1, producer.commit_transaction), (2, producer.abort_transaction)]:
        producer.begin_transaction()
        offsets = [TopicPartition(topic, 0, offset)]
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), SECONDS_MAX)
        end(SECONDS_MAX)
        equal(1, consumer.committed([TopicPartition(topic, 0)], SECONDS_MAX)[0].offset)


@check
def last_sent_offset_wins(clients):
    topic = clients.topic()
    send(clients.producer(), topic, [b'a'] * 9)
    consumer = clients.consumer()
    first, second = clients.transactional(), clients.transactional({'transactional.id': f'{topic}-2'})

    def begin(producer, offset):
        producer.begin_transaction()
        offsets = [TopicPartition(topic, 0, offset)]
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata(), SECONDS_MAX)

    def commit(*producers):
        for producer in producers:
            producer.commit_transaction(SECONDS_MAX)
        return consumer.committed([TopicPartition(topic, 0)], SECONDS_MAX)[0].offset

    begin(first, 2)
    consumer.commit(offsets=[TopicPartition(topic, 0, 5)], asynchronous=False)
    equal(5, commit(first))
    for offset, order in [(6, [second, first]), (1, [first, second])]:
        begin(first, 3)
        begin(second, offset)
        equal(offset, commit(*order))
    begin(first, 4)
    admin = clients.admin()
    result(admin.delete_consumer_groups([topic]))
    equal(OFFSET_INVALID, commit(first))


@check
def tls(clients):
    clients.access = {'bootstrap.servers': os.environ['KAFKA_TLS'], 'security.protocol': 'SSL', **TRUST}
    exchange(clients)


@check
def sasl_plain(clients):
    clients.access = login('PLAIN')
    exchange(clients)


@check
def sasl_scram_256(clients):
    clients.access = login('SCRAM-SHA-256')
    exchange(clients)


@check
def sasl_tls(clients):
    secure = {'bootstrap.servers': os.environ['KAFKA_SASL_TLS'], 'security.protocol': 'SASL_SSL', **TRUST}
    clients.access = {**login('SCRAM-SHA-512'), **secure}
    exchange(clients)


@check
def sasl_wrong_password(clients):
    for mechanism in ['PLAIN', 'SCRAM-SHA-256']:
        errors = []
        clients.access = login(mechanism, 'wrong')
        producer = clients.producer({'error_cb': lambda error, errors=errors: errors.append(error.name())})
        eventually(True, lambda: producer.poll(0.1) >= 0 and '_AUTHENTICATION' in errors)


@check
def quota_send(clients):
    topic = clients.topic()
    pauses, sent = [], []
    producer = clients.producer({'client.id': topic, 'throttle_cb': lambda event: pauses.append(event.throttle_time)})
    eventually(True, lambda: sent.extend(send(producer, topic, [FILLER] * 4)) or any(pauses))
    expect(clients.reader(), [FILLER] * len(sent))


@check
def quota_fetch(clients):
    topic = clients.topic()
    pauses = []
    producer = clients.producer()
    reader = clients.reader({'client.id': topic, 'throttle_cb': lambda event: pauses.append(event.throttle_time)})

    def is_throttled():
        send(producer, topic, [FILLER] * 4)
        expect(reader, [FILLER] * 4)
        return any(pauses)

    eventually(True, is_throttled)


run_checks()
