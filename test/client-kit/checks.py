"""What the checks in Python share, and the report to the runner (test/interop/runner/program.mjs)."""
import json
import os
import sys
import time
import traceback

SECONDS_MAX = 45
URL = os.environ['BROKER_URL']
TRAITS = json.loads(os.environ['BROKER_TRAITS'])

checks = {}


def check(function):
    checks[function.__name__.replace('_', '-')] = function


def equal(actual, expected):
    assert actual == expected, f'expected {expected!r}, got {actual!r}'


def becomes(read, expected):
    end = time.monotonic() + SECONDS_MAX
    while (actual := read()) != expected and time.monotonic() < end:
        time.sleep(0.02)
    equal(actual, expected)


def raised(kind, act):
    try:
        act()
    except kind as error:
        return error
    raise AssertionError(f'expected {kind.__name__}')


def report(line):
    os.write(1, f'{line}\n'.encode())


def run_checks():
    """Runs the checks that the arguments name, or all. Each gets its name."""
    names = [name for name in checks if name in sys.argv[1:] or len(sys.argv) == 1]
    report('@plan ' + ' '.join(names))
    for name in names:
        start = time.monotonic()
        try:
            checks[name](name)
            report(f'@ok {name} {round((time.monotonic() - start) * 1000)}')
        except Exception:
            report(f'@not-ok {name} ' + traceback.format_exc().replace('\n', ' | '))
    os._exit(0)
