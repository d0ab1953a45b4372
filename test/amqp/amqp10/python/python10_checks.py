import time

import pika
from checks import URL, becomes, check, equal, raised, run_checks
from rabbitmq_amqp_python_client import (
    AddressHelper,
    AmqpMessageRejectedException,
    AMQPMessagingHandler,
    ClassicQueueSpecification,
    ConsumerOptions,
    ConsumerSettleStrategy,
    Environment,
    ExchangeSpecification,
    ExchangeToQueueBindingSpecification,
    Message,
    QuorumQueueSpecification,
    ValidationCodeException,
)
from rabbitmq_amqp_python_client.qpid.proton import symbol
from rabbitmq_amqp_python_client.qpid.proton.utils import LinkDetached, SendException

queue_address = AddressHelper.queue_address


def connect():
    connection = Environment(uri=URL).connection()
    connection.dial()
    return connection, connection.management()


def outcome(publisher, text, **fields):
    try:
        return publisher.publish(Message(body=text.encode(), **fields)).remote_state.name
    except SendException as error:
        return error.state.name
    except AmqpMessageRejectedException:
        return 'REJECTED'


class Done(Exception):
    """Ends the loop of a consumer."""


class First(AMQPMessagingHandler):
    def __init__(self, connection, address=None, **options):
        super().__init__()
        self.consumer = connection.consumer(address, message_handler=self, **options)
        self.message, self.is_waiting = None, False

    def on_amqp_message(self, event):
        self.message = event.message
        if self.is_waiting:
            raise Done

    def take(self):
        if self.message is None:
            self.is_waiting = True
            raised(Done, self.consumer.run)
        return self.message


@check
def topology(name):
    connection, management = connect()
    management.declare_exchange(ExchangeSpecification(name=name))
    management.declare_queue(QuorumQueueSpecification(name=name))
    raised(ValidationCodeException, lambda: management.declare_queue(ClassicQueueSpecification(name=name)))
    binding = ExchangeToQueueBindingSpecification(source_exchange=name, destination_queue=name, binding_key='k y')
    location = management.bind(binding)
    publisher = connection.publisher(AddressHelper.exchange_address(name, 'k y'))
    equal(outcome(publisher, 'routed'), 'ACCEPTED')
    management.unbind(location)
    equal(outcome(publisher, 'late'), 'RELEASED')
    info = management.queue_info(name)
    equal((info.queue_type.value, info.is_durable, info.message_count), ('quorum', True, 1))
    equal(management.purge_queue(name), 1)
    publisher.close()
    management.delete_queue(name)
    management.delete_exchange(name)
    assert '404' in str(raised(ValidationCodeException, lambda: management.queue_info(name)))
    connection.close()


@check
def outcomes(name):
    connection, management = connect()
    anonymous = connection.publisher()
    equal(outcome(anonymous, 'early', address=queue_address(name)), 'RELEASED')
    for attach in (connect()[0].publisher, connect()[0].consumer):
        assert 'amqp:not-found' in str(raised(LinkDetached, lambda: attach(queue_address(name))))
    management.declare_queue(ClassicQueueSpecification(name=name, max_len=1, overflow_behaviour='reject-publish'))
    equal(outcome(anonymous, 'first', address=queue_address(name)), 'ACCEPTED')
    equal(outcome(anonymous, 'second', address=queue_address(name)), 'REJECTED')


@check
def settlements(name):
    connection, management = connect()
    dead = f'{name}-dead'
    management.declare_queue(ClassicQueueSpecification(name=dead))
    management.declare_queue(QuorumQueueSpecification(name=name, dead_letter_exchange='', dead_letter_routing_key=dead))
    publisher = connection.publisher(queue_address(name))
    seen = []

    class Handler(AMQPMessagingHandler):
        def on_amqp_message(self, event):
            seen.append(bytes(event.message.body))
            context = self.delivery_context
            [context.accept, context.requeue, context.discard][len(seen) - 1](event)
            if len(seen) == 3:
                raise Done

    for text in ('good', 'bad'):
        outcome(publisher, text)
    raised(Done, connection.consumer(queue_address(name), message_handler=Handler()).run)
    equal(seen, [b'good', b'bad', b'bad'])
    becomes(lambda: management.queue_info(dead).message_count, 1)
    equal(management.queue_info(name).message_count, 0)


@check
def reply_from_pika(name):
    connection, management = connect()
    management.declare_queue(ClassicQueueSpecification(name=name))
    inbox = First(connection, consumer_options=ConsumerOptions(ConsumerSettleStrategy.DirectReplyTo))
    outcome(connection.publisher(queue_address(name)), 'ping', reply_to=inbox.consumer.address, correlation_id='7')
    channel = pika.BlockingConnection(pika.URLParameters(URL)).channel()
    _, request, _ = next(channel.consume(name, auto_ack=True))
    properties = pika.BasicProperties(correlation_id=request.correlation_id, content_type='text/plain')
    channel.basic_publish('', request.reply_to, 'pong', properties)
    reply = inbox.take()
    equal((bytes(reply.body), reply.correlation_id), (b'pong', '7'))


@check
def reply_to_pika(name):
    connection, management = connect()
    management.declare_queue(ClassicQueueSpecification(name=name))
    channel = pika.BlockingConnection(pika.URLParameters(URL)).channel()
    replies = []
    channel.basic_consume('amq.rabbitmq.reply-to', lambda *args: replies.append(args[-1]), auto_ack=True)
    channel.basic_publish('', name, 'ping', pika.BasicProperties(reply_to='amq.rabbitmq.reply-to'))
    request = First(connection, queue_address(name)).take()
    equal(request.annotations['x-routing-key'], name)
    equal(outcome(connection.publisher(request.reply_to), 'pong'), 'ACCEPTED')
    becomes(lambda: channel.connection.process_data_events() or replies, [b'pong'])


def pika_channel():
    channel = pika.BlockingConnection(pika.URLParameters(URL)).channel()
    channel.confirm_delivery()
    return channel


def taken(channel, queue):
    becomes(lambda: channel.queue_declare(queue, passive=True).method.message_count > 0, True)
    return channel.basic_get(queue, auto_ack=True)[1:]


@check
def user_ids(name):
    (connection, _), channel, user = connect(), pika_channel(), pika.URLParameters(URL).credentials.username
    channel.queue_declare(name, durable=True)
    outcome(connection.publisher(queue_address(name)), 'to pika', user_id=user.encode())
    equal(taken(channel, name)[0].user_id, user)
    channel.basic_publish('', name, 'from pika', pika.BasicProperties(user_id=user))
    equal(First(connection, queue_address(name)).take().user_id, user.encode())


@check
def absolute_expiry(name):
    connection, management = connect()
    management.declare_queue(ClassicQueueSpecification(name=name))
    outcome(connection.publisher(queue_address(name)), 'kept', expiry_time=1000)
    time.sleep(0.1)
    equal(management.queue_info(name).message_count, 1)
    equal(First(connection, queue_address(name)).take().expiry_time, 1000)


@check
def annotations_as_headers(name):
    (connection, _), channel = connect(), pika_channel()
    channel.queue_declare(name, durable=True)
    channel.queue_bind(name, 'amq.headers', '', {'x-match': 'all-with-x', 'x-tenant': name})
    publisher = connection.publisher(AddressHelper.exchange_address('amq.headers'))
    equal(outcome(publisher, 'other', annotations={symbol('x-tenant'): 'other'}), 'RELEASED')
    equal(outcome(publisher, 'own', annotations={symbol('x-tenant'): name}, application_properties={'a': 1}), 'ACCEPTED')
    equal(taken(channel, name)[0].headers, {'x-tenant': name, 'a': 1})
    channel.basic_publish('', name, 'back', pika.BasicProperties(headers={'x-tenant': name, 'a': 1}))
    got = First(connection, queue_address(name)).take()
    equal((got.annotations['x-tenant'], got.application_properties), (name, {'a': 1}))


@check
def ids_and_priorities(name):
    (connection, _), channel = connect(), pika_channel()
    channel.queue_declare(name, durable=True, arguments={'x-max-priority': 20})
    publisher = connection.publisher(queue_address(name))
    outcome(publisher, 'none', id='id1', correlation_id='c1')
    channel.basic_publish('', name, 'low', pika.BasicProperties(priority=1))
    outcome(publisher, 'high', priority=15)
    got = [taken(channel, name) for _ in range(3)]
    equal([(body, each.priority) for each, body in got], [(b'high', 15), (b'low', 1), (b'none', None)])
    equal((got[2][0].message_id, got[2][0].correlation_id), ('id1', 'c1'))


@check
def first_and_last_death(name):
    (connection, _), channel = connect(), pika_channel()
    second, dead = f'{name}-second', f'{name}-dead'
    channel.queue_declare(dead, durable=True)
    for queue, target, limit in ((second, dead, 'x-max-length'), (name, second, 'x-message-ttl')):
        channel.queue_declare(queue, durable=True, arguments={'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': target, limit: 0})
    outcome(connection.publisher(queue_address(name)), 'x')
    headers = taken(channel, dead)[0].headers
    summary = [headers[f'x-{which}-death-{field}'] for which in ('first', 'last') for field in ('exchange', 'queue', 'reason')]
    equal(summary, ['', name, 'expired', '', second, 'maxlen'])


run_checks()
