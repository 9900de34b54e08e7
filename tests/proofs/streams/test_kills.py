"""An exactly-once aggregation whose instances are killed every few seconds. Its result must be exact.

Three instances count numbers by key, and sum them by remainder through a repartition topic. The input arrives during two minutes.
Their memory is smaller than their state. Most faults are a SIGKILL and a restart. Some restarts get an empty state directory, and
some instances are frozen for longer than their session instead. No instance may stop by itself.
"""

import os
import random
import shutil
import signal
import subprocess
import tempfile
import time
from collections import Counter

import pytest
from harness import programs

from proofs.streams.support import Commands, broker, example

pytestmark = pytest.mark.section("streams-kills")

SETTINGS = ("processing.guarantee=exactly_once_v2", "memory.max.bytes=33554432", "num.standby.replicas=1", "state.save.interval.ms=5000")
FROZEN_SECONDS = 8


class Instance:
    def __init__(self, argv, directory):
        self.argv, self.state, self.log, self.frozen_until = argv, directory, f"{directory}.log", None
        self.start()

    def start(self):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*self.argv, f"state.dir={self.state}"], stderr=log)

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.frozen_until = None

    def disturb(self, fault):
        if fault == "frozen":
            self.process.send_signal(signal.SIGSTOP)
            self.frozen_until = time.monotonic() + FROZEN_SECONDS
            return
        self.kill()
        if fault == "killed and wiped":
            shutil.rmtree(self.state, ignore_errors=True)
        self.start()

    def tend(self):
        if self.frozen_until and time.monotonic() > self.frozen_until:
            self.process.send_signal(signal.SIGCONT)
            self.frozen_until = None
        if self.process.poll() is not None:
            with open(self.log, encoding="utf-8") as log:
                pytest.fail(f"an instance has stopped with status {self.process.returncode}:\n" + "".join(log.readlines()[-20:]))


def test_the_result_is_exact(server):
    records = int(os.environ.get("RECORDS", "10000000"))
    seed = int(os.environ.get("SEED", random.randrange(1 << 32)))
    chance, faults, instances, helpers = random.Random(seed), Counter(), [], []
    print(f"seed {seed}", flush=True)
    with broker(server) as cluster, tempfile.TemporaryDirectory() as directory:
        milena = Commands(programs.milena(), cluster)
        milena.create(4, "numbers", "counts", "sums")
        load, sizes = [example("streams_load"), milena.address], [str(records), str(records // 10)]
        try:
            instances += [Instance([*load, "aggregate", *SETTINGS], os.path.join(directory, str(number))) for number in range(3)]
            start = time.monotonic()
            helpers.append(subprocess.Popen([*load, "fill", "numbers", *sizes, str(records // 120)]))
            helpers.append(subprocess.Popen([*load, "check", *sizes]))
            next_fault = start + 3
            # the faults go on until the result is complete
            while helpers[1].poll() is None:
                time.sleep(0.1)
                for instance in instances:
                    instance.tend()
                if time.monotonic() > next_fault:
                    fault = chance.choices(["killed", "killed and wiped", "frozen"], [8, 1, 1])[0]
                    chance.choice(instances).disturb(fault)
                    faults[fault] += 1
                    next_fault = time.monotonic() + chance.uniform(1, 5)
            if helpers[1].returncode != 0 or helpers[0].wait() != 0:
                pytest.fail("the result is wrong")
            print(f"{cluster.name}: {records} records in {time.monotonic() - start:.0f} s; instances: {dict(faults)}")
        finally:
            for process in [instance.process for instance in instances] + helpers:
                process.kill()
                process.wait()
