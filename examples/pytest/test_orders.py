"""A pytest test with its own broker. It runs `ternmq`, or the program in the variable TERNMQ."""

import json
import os
import subprocess

import pika
import pytest


@pytest.fixture(scope="session")
def addresses():
    command = [os.environ.get("TERNMQ", "ternmq"), "start", "--temporary", "--log-level", "warn"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as broker:
        line = broker.stdout.readline()
        assert line, "the broker did not start"
        yield json.loads(line)
        broker.terminate()


def test_delivers_an_order(addresses):
    with pika.BlockingConnection(pika.URLParameters(f"amqp://{addresses['amqp']}")) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.queue_declare("orders", durable=True)
        channel.basic_publish("", "orders", b"a book")
        _, _, body = channel.basic_get("orders", auto_ack=True)
        assert body == b"a book"
