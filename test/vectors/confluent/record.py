"""Writes vectors.json with Confluent's serializers and their mock registry. Run it in this folder, after
pip install 'confluent-kafka[avro,protobuf,schemaregistry]' grpcio-tools googleapis-common-protos"""
import json, subprocess, sys, tempfile
from datetime import date, datetime, time, timezone
from decimal import Decimal
from pathlib import Path

import confluent_kafka
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.type import date_pb2

GOOGLE_TYPES = Path(date_pb2.__file__).parents[2]
generated = tempfile.TemporaryDirectory()
subprocess.run([sys.executable, '-m', 'grpc_tools.protoc', '-I.', f'-I{GOOGLE_TYPES}', f'--python_out={generated.name}',
                'shop/money.proto', 'shop/payment.proto', 'shop/invoice.proto'], check=True)
sys.path.insert(0, generated.name)
from shop.invoice_pb2 import Invoice
from shop.payment_pb2 import Payment, Refund

client = SchemaRegistryClient.new_client({'url': 'mock://'})
bodies, responses = {}, {}


def respond(path, schema, file):
    """Confluent's registry returns Protobuf as text. Its mock and Apicurio keep the descriptor of the serializer."""
    if path in responses:
        return
    references = [each for each in schema.references or [] if not each.name.startswith('google/')]
    responses[path] = {'schema': Path(file).read_text() if file else schema.schema_str}
    if schema.schema_type == 'PROTOBUF':
        responses[path]['schemaType'] = 'PROTOBUF'
    if references:
        responses[path]['references'] = [each.to_dict() for each in references]
    for each in references:
        subject = each.subject.replace('/', '%2F')
        inner = client.get_version(each.subject, each.version).schema
        respond(f'subjects/{subject}/versions/{each.version}', inner, file and each.name)


def record(name, serializer, value, file=None):
    body = serializer(value, SerializationContext(name, MessageField.VALUE))
    bodies[name] = body.hex()
    schema_id = int.from_bytes(body[1:5], 'big')
    respond(f'schemas/ids/{schema_id}', client.get_schema(schema_id), file)


record('order', AvroSerializer(client, Path('order.avsc').read_text()), {
    'id': 9007199254740993, 'note': '<b>风筝</b>', 'state': 'PAID', 'payer': 'ann',
    'total': Decimal('-12345678901234567890.05'),
    'placed': datetime(2026, 3, 4, 5, 6, 7, 890123, timezone.utc), 'local': 1500,
    'day': date(1969, 12, 31), 'time': time(13, 14, 15, 16000), 'fee': Decimal('0.005'), 'tax': Decimal('-1.5'),
    'seal': b'\x00\xff', 'weights': [0.1, float('inf')], 'flags': {'__proto__': True},
})
record('key', AvroSerializer(client, '"string"'), 'c-2')
record('raw', AvroSerializer(client, '"bytes"'), b'\x01\x02')

address = {'type': 'record', 'name': 'shop.Address', 'fields': [{'name': 'city', 'type': 'string'}]}
customer = {'type': 'record', 'name': 'shop.Customer', 'fields': [{'name': 'home', 'type': 'shop.Address'}]}
client.register_schema('address', Schema(json.dumps(address), 'AVRO'))
referring = Schema(json.dumps(customer), 'AVRO', [SchemaReference('shop.Address', 'address', 1)])
record('customer', AvroSerializer(client, referring), {'home': {'city': 'Köln'}})

payment = Payment(payment_id=2**64 - 1, state='PAID', amount={'currency': 'EUR', 'cents': -2**63},
                  paid={'seconds': 1772600767, 'nanos': 890000000}, note={'value': 'thanks'}, account=0,
                  parts=[1, -9007199254740993], fees={'bank': {'cents': 5}}, seal=b'\x00\xff', rate=0.1,
                  earlier=['NEW', 7])
for name, value in [('payment', payment), ('refund', Refund(reason={'text': 'late'})),
                    ('reason', Refund.Reason(text='late'))]:
    record(name, ProtobufSerializer(type(value), client), value, 'shop/payment.proto')

invoice = Invoice(payment=payment, day={'year': 2026, 'month': 3, 'day': 4}, due='FRIDAY', labels={'a': 'b'})
for name, value in [('invoice', invoice), ('line', Invoice.Line(text='rent'))]:
    record(name, ProtobufSerializer(type(value), client), value)

vectors = {'confluentKafka': confluent_kafka.__version__, 'bodies': bodies, 'responses': responses}
Path('vectors.json').write_text(json.dumps(vectors, indent=2) + '\n')
