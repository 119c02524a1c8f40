"""Serves gRPC's standard health service. Each line of the input becomes the status of `shop.Cart`.

Arguments: an address without TLS, one with TLS, one without any service, and the certificate without its extension.
"""
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
from grpc_health.v1 import health, health_pb2, health_pb2_grpc

plain, secure, empty, identity = sys.argv[1:]
STATUS = health_pb2.HealthCheckResponse.ServingStatus
servicer = health.HealthServicer()
# UNKNOWN is the default of its field, so that answer is an empty message.
for service, word in [("shop.Cart", "SERVING"), ("shop.Closed", "NOT_SERVING"), ("shop.Unknown", "UNKNOWN")]:
    servicer.set(service, STATUS.Value(word))

server, bare = grpc.server(ThreadPoolExecutor(4)), grpc.server(ThreadPoolExecutor(1))
health_pb2_grpc.add_HealthServicer_to_server(servicer, server)
server.add_insecure_port(plain)
server.add_secure_port(secure, grpc.ssl_server_credentials(
    [(Path(f"{identity}.key").read_bytes(), Path(f"{identity}.crt").read_bytes())]))
bare.add_insecure_port(empty)
server.start()
bare.start()
print("ready", flush=True)
for line in sys.stdin:
    servicer.set("shop.Cart", STATUS.Value(line.strip()))
