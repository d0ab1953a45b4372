"""The driver of the official gRPC client for Python. ../driver.mjs describes its requests."""
import json
import os
import sys
import threading

from rocketmq import (ClientConfiguration, ConsumeResult, Credentials, FilterExpression, Message, MessageListener,
                      Producer, PushConsumer, SimpleConsumer, TransactionChecker, TransactionResolution)
from rocketmq.grpc_protocol import FilterType

HAS_TLS = os.environ["GRPC_TLS"] == "true"

clients = {}
deliveries = {}  # the last delivery of each message, by client and id
output = threading.Lock()


def respond(response):
    with output:
        print("=" + json.dumps(response), flush=True)


def described(message):
    return {
        "id": message.message_id,
        "body": message.body.decode(),
        "tag": message.tag,
        "keys": list(message.keys),
        "properties": message.properties,
        "messageGroup": message.message_group,
        "attempt": message.delivery_attempt,
    }


class Judge(MessageListener, TransactionChecker):
    def __init__(self, client):
        self.client = client

    def succeeds(self, message):
        respond({"client": self.client, "message": described(message)})
        return message.properties.get("verdict") != "no"

    def consume(self, message):
        return ConsumeResult.SUCCESS if self.succeeds(message) else ConsumeResult.FAILURE

    def check(self, message):
        return TransactionResolution.COMMIT if self.succeeds(message) else TransactionResolution.ROLLBACK


def start(request, kind, *arguments):
    credentials = Credentials(request.get("accessKey"), request.get("secretKey"))
    configuration = ClientConfiguration(os.environ["GRPC_ENDPOINTS"], credentials, request_timeout=30)
    client = kind(configuration, *arguments, tls_enable=HAS_TLS)
    client.startup()
    clients[request["client"]] = client


def subscription(request):
    kind = FilterType.SQL if request.get("isSql") else FilterType.TAG
    return {request["topic"]: FilterExpression(request["filter"], kind)}


def send(request, producer):
    message = Message()
    message.topic = request["topic"]
    message.body = request["body"].encode()
    if "tag" in request:
        message.tag = request["tag"]
    for key in request.get("keys", []):
        message.keys = key  # adds it
    for name, value in request.get("properties", {}).items():
        message.add_property(name, value)
    if "messageGroup" in request:
        message.message_group = request["messageGroup"]
    if "deliveryMs" in request:
        message.delivery_timestamp = request["deliveryMs"] // 1000
    end = request.get("transaction")
    transaction = producer.begin_transaction() if end else None
    receipt = producer.send(message, transaction)
    if end == "commit":
        transaction.commit()
    if end == "rollback":
        transaction.rollback()
    return {"id": receipt.message_id, "recallHandle": receipt.recall_handle}


def receive(request, consumer):
    messages = consumer.receive(32, request["seconds"])
    for message in messages:
        deliveries[request["client"], message.message_id] = message
    return [described(message) for message in messages]


def delivery(request):
    return deliveries[request["client"], request["messageId"]]


OPERATIONS = {
    "producer": lambda r, _: start(r, Producer, [r["topic"]], Judge(r["client"])),
    "simple": lambda r, _: start(r, SimpleConsumer, r["group"], subscription(r), 5),
    "push": lambda r, _: start(r, PushConsumer, r["group"], Judge(r["client"]), subscription(r)),
    "send": send,
    "recall": lambda r, producer: {"id": producer.recall_message(r["topic"], r["recallHandle"])},
    "receive": receive,
    "ack": lambda r, consumer: consumer.ack(delivery(r)),
    "invisible": lambda r, consumer: consumer.change_invisible_duration(delivery(r), r["seconds"]),
    "stop": lambda _, client: client.shutdown(),
}


def run(request):
    try:
        respond({"id": request["id"], "result": OPERATIONS[request["op"]](request, clients.get(request["client"]))})
    except Exception as error:
        respond({"id": request["id"], "error": "%s: %s" % (type(error).__name__, error)})


for line in sys.stdin:
    threading.Thread(target=run, args=[json.loads(line)]).start()
os._exit(0)  # the clients have threads that do not end
