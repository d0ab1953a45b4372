"""Receives OTLP metrics at a gRPC port and an HTTP port of this machine. Prints a line of JSON for each point."""
import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import grpc
from opentelemetry.proto.collector.metrics.v1 import metrics_service_pb2 as messages
from opentelemetry.proto.collector.metrics.v1 import metrics_service_pb2_grpc as service
from opentelemetry.proto.metrics.v1 import metrics_pb2

SUMS = {
    metrics_pb2.AGGREGATION_TEMPORALITY_DELTA: "delta",
    metrics_pb2.AGGREGATION_TEMPORALITY_CUMULATIVE: "cumulative",
}
printing = threading.Lock()


def value_of(message):
    return getattr(message, message.WhichOneof("value"))


def as_dict(attributes):
    return {each.key: value_of(each.value) for each in attributes}


def points_of(metric):
    is_sum = metric.HasField("sum")
    kind = SUMS[metric.sum.aggregation_temporality] if is_sum else "gauge"
    for point in (metric.sum if is_sum else metric.gauge).data_points:
        assert 0 < point.start_time_unix_nano <= point.time_unix_nano
        attributes = as_dict(point.attributes)
        yield dict(name=metric.name, unit=metric.unit, kind=kind, attributes=attributes, value=value_of(point))


def show(request, **sender):
    with printing:
        for resource in request.resource_metrics:
            instance = as_dict(resource.resource.attributes)["service.instance.id"]
            for scope in resource.scope_metrics:
                for point in (point for metric in scope.metrics for point in points_of(metric)):
                    print(json.dumps(dict(point, instance=instance, scope=scope.scope.name, **sender)))
        sys.stdout.flush()


class Grpc(service.MetricsServiceServicer):
    def Export(self, request, context):
        show(request, transport="grpc", authorization=dict(context.invocation_metadata()).get("authorization"))
        return messages.ExportMetricsServiceResponse()


class Http(BaseHTTPRequestHandler):
    def do_POST(self):
        assert (self.path, self.headers["content-type"]) == ("/v1/metrics", "application/x-protobuf")
        request = messages.ExportMetricsServiceRequest.FromString(self.rfile.read(int(self.headers["content-length"])))
        show(request, transport="http", authorization=self.headers["authorization"])
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


server = grpc.server(ThreadPoolExecutor(2))
service.add_MetricsServiceServicer_to_server(Grpc(), server)
server.add_insecure_port(f"127.0.0.1:{sys.argv[1]}")
server.start()
ThreadingHTTPServer(("127.0.0.1", int(sys.argv[2])), Http).serve_forever()
