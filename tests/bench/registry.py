"""The registry beside one broker with fsync: time to register, time from its start to its first answer, and peak memory.

Each subject gets ten versions of an Avro record with 15 to 24 fields, about 1 KB, checked at the level BACKWARD.
"""

import http.client
import json
import statistics
import sys
import time

from harness.lab import Lab
from harness.standalone import Companion, DefaultNode
from harness.usage import peak_mib


def call(connection, method, path, body=None):
    connection.request(method, path, body)
    response = connection.getresponse()
    answer = json.load(response)
    assert response.status == 200, answer
    return answer


def peak_mb(server):
    return peak_mib(server.process.pid) * 2**20 / 1e6


def register(connection, number):
    subject, version = divmod(number, 10)
    fields = [{"name": f"field_{n}", "type": ["null", "string"], "default": None} for n in range(15 + version)]
    body = json.dumps({"schema": json.dumps({"type": "record", "name": f"Event{subject}", "fields": fields})}).encode()
    began = time.perf_counter()
    assert call(connection, "POST", f"/subjects/topic{subject}-value/versions", body)["id"] == number + 1
    return (time.perf_counter() - began) * 1000


def restart(registry, count):
    registry.kill()
    began = time.perf_counter()
    registry.start()
    call(http.client.HTTPConnection("127.0.0.1", registry.port), "GET", f"/schemas/ids/{count}")
    return time.perf_counter() - began, peak_mb(registry)


def main(count):
    with Lab() as lab:
        broker = DefaultNode(lab)
        registry = Companion(lab, "registry", broker.address)
        connection = http.client.HTTPConnection("127.0.0.1", registry.port)
        times = [register(connection, number) for number in range(count)]
        written = peak_mb(registry)
        starts, loaded = zip(*(restart(registry, count) for _ in range(5)))
        median, tenth = statistics.median, max(count // 10, 1)
        print(f"{count} schemas")
        print(f"register: median {median(times):.2f} ms, 99th percentile {sorted(times)[count * 99 // 100]:.2f} ms")
        print(f"          median of the first tenth {median(times[:tenth]):.2f} ms, of the last {median(times[-tenth:]):.2f} ms")
        print(f"start:    median of 5 {median(starts):.3f} s, slowest {max(starts):.3f} s")
        print(f"memory:   registry {max(written, *loaded):.0f} MB, broker {peak_mb(broker):.0f} MB")


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 10_000)
