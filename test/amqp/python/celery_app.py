"""The application that the checks and their workers share. As a program, it runs the worker for a queue."""
import sys

from celery import Celery
from checks import URL

QUORUM = {
    'task_default_queue_type': 'quorum',
    # native delays require an exchange that is not direct
    'task_default_exchange_type': 'topic',
    'broker_transport_options': {'confirm_publish': True},
}


def application(queue):
    app = Celery(queue, broker=URL, backend='rpc://')
    app.conf.update(task_default_queue=queue, task_acks_late=True, worker_prefetch_multiplier=1)
    if queue.startswith('quorum'):
        app.conf.update(QUORUM)

    @app.task(name='add', shared=False)
    def add(a, b):
        return a + b

    @app.task(name='flaky', bind=True, shared=False)
    def flaky(task):
        if task.request.retries == 0:
            raise task.retry(countdown=1)
        return task.request.retries

    @app.task(name='waited_in', bind=True, shared=False)
    def waited_in(task):
        return sorted(death['queue'] for death in task.request.headers['x-death'])

    return app


if __name__ == '__main__':
    name = sys.argv[1]
    application(name).worker_main(['worker', '--concurrency', '1', '--hostname', f'{name}@test', '--task-events'])
