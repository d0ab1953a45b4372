import os
import queue
import socket
from urllib.parse import urlparse

from checks import SECONDS_MAX, URL, check, equal, run_checks
from paho.mqtt import client as mqtt
from paho.mqtt import publish, subscribe
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

LEVELS = (mqtt.MQTTv31, mqtt.MQTTv311, mqtt.MQTTv5)


class Device:
    """A connected client whose calls wait for the broker's response."""

    def __init__(self, url=URL, protocol=mqtt.MQTTv5, will=None, **options):
        address = urlparse(url)
        transport = 'websockets' if address.scheme == 'ws' else 'tcp'
        self.responses, self.messages = queue.Queue(), queue.Queue()
        client = self.client = mqtt.Client(
            mqtt.CallbackAPIVersion.VERSION2, protocol=protocol, transport=transport, reconnect_on_failure=False, **options)
        client.on_connect = client.on_subscribe = lambda _client, _data, *response: self.responses.put(response)
        client.on_message = lambda _client, _data, message: self.messages.put(message)
        if address.scheme == 'ssl':
            client.tls_set(os.environ['MQTT_CA'])
        if will:
            client.will_set(*will)
        client.connect(address.hostname, address.port)
        client.loop_start()
        self.flags, reason, _ = self.responses.get(timeout=SECONDS_MAX)
        equal(reason, 0)

    def subscribe(self, topic):
        self.client.subscribe(topic, 2)
        equal(self.responses.get(timeout=SECONDS_MAX)[1], [2])
        return self

    def publish(self, *message, **options):
        self.client.publish(*message, **options).wait_for_publish(SECONDS_MAX)

    def take(self, count):
        return [self.messages.get(timeout=SECONDS_MAX) for _ in range(count)]


def echoes(name, url):
    for level in LEVELS:
        topic = f'{name}/{level}'
        device = Device(url, level).subscribe(topic)
        sent = [(os.urandom(size), qos) for qos, size in enumerate((0, 200, 70_000))]
        for payload, qos in sent:
            device.publish(topic, payload, qos)
        assert [(message.payload, message.qos) for message in device.take(3)] == sent


@check
def tcp(name):
    echoes(name, URL)


@check
def tls(name):
    echoes(name, os.environ['MQTT_TLS_URL'])


@check
def websocket(name):
    echoes(name, os.environ['MQTT_WS_URL'])


@check
def helpers(name):
    address = {'hostname': urlparse(URL).hostname, 'port': urlparse(URL).port}
    publish.multiple([(f'{name}/{qos}', str(qos), qos, True) for qos in (2, 1, 0)], **address)
    messages = subscribe.simple(f'{name}/+', msg_count=3, **address)
    equal(sorted(message.payload for message in messages), [b'0', b'1', b'2'])


@check
def order_of_user_properties(name):
    properties = Properties(PacketTypes.PUBLISH)
    properties.UserProperty = [('b', '1'), ('a', ''), ('b', '1'), ('b', '0')]
    live = Device().subscribe(name)
    live.publish(name, 'text', 1, retain=True, properties=properties)
    for device in (live, Device().subscribe(name)):
        equal(device.take(1)[0].properties.UserProperty, properties.UserProperty)


@check
def manual_ack(name):
    session = {'protocol': mqtt.MQTTv311, 'client_id': name, 'clean_session': False, 'manual_ack': True}
    watcher = Device().subscribe(f'{name}/will')
    first = Device(will=(f'{name}/will', 'lost'), **session).subscribe(name)
    for text in 'ab':
        watcher.publish(name, text, 1)
    done, unfinished = first.take(2)
    first.client.ack(done.mid, 1)
    # the response shows that the broker has read the acknowledgement
    first.subscribe(name)
    first.client.socket().shutdown(socket.SHUT_RDWR)
    equal(watcher.take(1)[0].payload, b'lost')
    second = Device(**session)
    [again] = second.take(1)
    equal((second.flags.session_present, again.payload, again.mid, again.dup), (True, b'b', unfinished.mid, True))


run_checks()
