import subprocess
import sys
from contextlib import contextmanager

import celery_app
from checks import SECONDS_MAX, TRAITS, becomes, check, equal, raised, run_checks


@contextmanager
def worker(name):
    app = celery_app.application(name)
    process = subprocess.Popen([sys.executable, '-X', f'pycache_prefix={sys.pycache_prefix}', celery_app.__file__, name])
    try:
        equal(app.tasks['add'].delay(1, 2).get(SECONDS_MAX), 3)
        yield app
    finally:
        process.terminate()
        process.wait(SECONDS_MAX)


@check
def classic(name):
    with worker(name) as app:
        add = app.tasks['add']
        equal((add.s(1, 2) | add.s(3) | add.s(4))().get(SECONDS_MAX), 10)
        raised(TypeError, lambda: add.delay(1, 'a').get(SECONDS_MAX))
        equal(app.tasks['flaky'].delay().get(SECONDS_MAX), 1)
        control = app.control.inspect([f'{name}@test'], timeout=SECONDS_MAX)
        equal(control.ping(), {f'{name}@test': {'ok': 'pong'}})

        for _ in range(5):
            add.apply_async((0, 0), countdown=3600)
        continues = TRAITS['appliesQosToRunningCelery']
        becomes(lambda: len(control.scheduled()[f'{name}@test']), 5 if continues else 1)
        if continues:
            equal(add.delay(2, 2).get(SECONDS_MAX), 4)


@check
def quorum_with_native_delays(name):
    with worker(name) as app:
        add = app.tasks['add']
        for _ in range(5):
            add.apply_async((0, 0), countdown=3600)
        delayed, retried = app.tasks['waited_in'].apply_async(countdown=3), app.tasks['flaky'].delay()
        equal(add.delay(2, 2).get(SECONDS_MAX), 4)
        equal(retried.get(SECONDS_MAX), 1)
        equal(delayed.get(SECONDS_MAX), ['celery_delayed_0', 'celery_delayed_1'])


run_checks()
