from contextlib import contextmanager

import dramatiq
from checks import URL, becomes, check, run_checks
from dramatiq.brokers.rabbitmq import RabbitmqBroker


def actor_of(function, name, max_priority=None, **options):
    broker = RabbitmqBroker(url=URL, confirm_delivery=True, max_priority=max_priority)
    return dramatiq.actor(function, actor_name=name, queue_name=name, broker=broker, **options)


@contextmanager
def worker(actor):
    running = dramatiq.Worker(actor.broker, worker_threads=1, worker_timeout=50)
    actor.broker.emit_after('process_boot')
    running.start()
    try:
        yield
    finally:
        running.stop()


@check
def delays(name):
    seen = []
    actor = actor_of(lambda value: seen.append(value), name)
    with worker(actor):
        actor.send_with_options(args=['in an hour'], delay=3_600_000)
        actor.send('now')
        actor.send_with_options(args=['later'], delay=200)
        becomes(lambda: seen, ['now', 'later'])
    becomes(lambda: actor.broker.get_queue_message_counts(name), (0, 1, 0))


@check
def retries_and_dead_letters(name):
    attempts = []

    def fail():
        attempts.append(1)
        raise ValueError('expected by the check')

    actor = actor_of(fail, name, max_retries=2, min_backoff=20, max_backoff=50)
    with worker(actor):
        actor.send()
        becomes(lambda: (len(attempts), actor.broker.get_queue_message_counts(name)), (3, (0, 0, 1)))


@check
def priorities(name):
    seen = []
    actor = actor_of(lambda value: seen.append(value), name, max_priority=10)
    for priority in [1, 1, 1, 9, 9]:
        actor.send_with_options(args=[priority], broker_priority=priority)
    with worker(actor):
        becomes(lambda: (seen[:1], len(seen)), ([9], 5))


run_checks()
