import datetime
import decimal
import os
import ssl

import pika
from checks import SECONDS_MAX, URL, becomes, check, equal, raised, run_checks
from pika import exceptions


def channel_with(queue, arguments=None, parameters=pika.URLParameters(URL)):
    channel = pika.BlockingConnection(parameters).channel()
    channel.queue_declare(queue, durable=True, arguments=arguments)
    return channel


def deliveries(channel, queue, **options):
    return channel.consume(queue, inactivity_timeout=SECONDS_MAX, **options)


@check
def work_queue(name):
    channel = channel_with(name, {'x-queue-type': 'quorum'})
    for number in range(100):
        channel.basic_publish('', name, str(number), pika.BasicProperties(delivery_mode=2))
    channel.basic_qos(prefetch_count=5)
    for number, (method, _, body) in zip(range(90), deliveries(channel, name)):
        equal(int(body), number)
        channel.basic_ack(method.delivery_tag)
    channel.cancel()
    becomes(lambda: channel.queue_declare(name, passive=True).method.message_count, 10)
    channel.connection.close()


@check
def confirms(name):
    channel = channel_with(name, {'x-max-length': 1, 'x-overflow': 'reject-publish'})
    channel.confirm_delivery()
    channel.basic_publish('', name, 'a', mandatory=True)
    raised(exceptions.NackError, lambda: channel.basic_publish('', name, 'b'))
    error = raised(exceptions.UnroutableError, lambda: channel.basic_publish('', 'nowhere', 'c', mandatory=True))
    equal(error.messages[0].body, b'c')


@check
def headers_of_dead_letter(name):
    headers = {
        'large': 2**63 - 1,
        'price': decimal.Decimal('-3.14'),
        'time': datetime.datetime(2024, 1, 2, tzinfo=datetime.timezone.utc),
        'nested': {'list': [None, True, 'grüß', b'\xff']},
    }
    channel = channel_with(name)
    channel.queue_declare('expiring', arguments={'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': name})
    channel.basic_publish('', 'expiring', 'a', pika.BasicProperties(headers=headers, expiration='1'))
    received = next(deliveries(channel, name))[1].headers
    equal({key: received[key] for key in headers}, headers)
    equal(type(received['x-death'][0]['time']), datetime.datetime)


@check
def transactions(name):
    channel = channel_with(name)
    channel.tx_select()
    for body, end in [('a', channel.tx_rollback), ('b', channel.tx_commit)]:
        channel.basic_publish('', name, body)
        end()
    equal([channel.basic_get(name)[2] for _ in range(2)], [b'b', None])


@check
def direct_reply_to(name):
    client, server, replies = channel_with(name), channel_with(name), []
    client.basic_consume('amq.rabbitmq.reply-to', lambda *delivery: replies.append(delivery[3]), auto_ack=True)
    client.basic_publish('', name, 'a', pika.BasicProperties(reply_to='amq.rabbitmq.reply-to'))
    _, properties, body = next(deliveries(server, name))
    server.basic_publish('', properties.reply_to, body.upper())
    becomes(lambda: client.connection.process_data_events() or replies, [b'A'])


@check
def cancel_notification(name):
    channel = channel_with(name)
    channel.basic_publish('', name, 'a')
    consumer = deliveries(channel, name)
    next(consumer)
    channel_with(name).queue_delete(name)
    raised(StopIteration, lambda: next(consumer))


@check
def errors(name):
    def connect(url):
        return lambda: pika.BlockingConnection(pika.URLParameters(url))

    equal(raised(exceptions.ChannelClosedByBroker, lambda: channel_with(name).queue_declare(name)).reply_code, 406)
    raised(exceptions.ProbableAuthenticationError, connect(URL.replace(':guest@', ':wrong@')))
    error = raised(exceptions.AMQPConnectionError, connect(f'{URL}/missing'))
    assert '530' in repr(error) and 'NOT_ALLOWED - vhost missing not found' in repr(error), repr(error)


@check
def tls(name):
    parameters = pika.URLParameters(os.environ['AMQP_TLS_URL'])
    parameters.ssl_options = pika.SSLOptions(ssl.create_default_context(cafile=os.environ['AMQP_CA']), 'localhost')
    channel, body = channel_with(name, parameters=parameters), os.urandom(500_000)
    channel.basic_publish('', name, body)
    assert next(deliveries(channel, name))[2] == body


run_checks()
