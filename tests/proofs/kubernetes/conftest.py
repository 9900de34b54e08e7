"""Each test is a recipe that takes a `release`. Recipes mostly wait, so several run side by side.

All are started with the first one, and pytest then awaits their results in its own order.
"""

import os
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import pytest
from harness import programs
from harness.lab import Lab

from .control_plane import ControlPlane
from .kubelet import Kubelet
from .release import CHART, Release

AT_ONCE = int(os.environ.get("AT_ONCE", "3"))
OUTCOME = pytest.StashKey[Future[None]]()


@pytest.fixture(scope="session", name="release")
def start_all(request: pytest.FixtureRequest) -> Iterator[None]:
    version = (CHART / "Chart.yaml").read_text().split('appVersion: "')[1].split('"')[0]
    images = {f"milena:{version}": Path(programs.milena()), "milena:last": Path(programs.last_release())}

    with Lab() as lab:
        kubelet = Kubelet(ControlPlane(lab), images)
        pool = ThreadPoolExecutor(AT_ONCE)
        for item in request.session.items:
            assert isinstance(item, pytest.Function)
            item.stash[OUTCOME] = pool.submit(follow, item, kubelet)
        yield
        pool.shutdown(cancel_futures=True)


def follow(recipe: pytest.Function, kubelet: Kubelet) -> None:
    began = time.monotonic()
    release = Release(kubelet, recipe.name.removeprefix("test_").replace("_", "-")[:30].strip("-"))
    try:
        recipe.function(release)
        print(f"{recipe.name}: passed in {time.monotonic() - began:.0f} s", flush=True)
    except Exception as failure:
        raise AssertionError(release.report()) from failure
    finally:
        release.remove()


def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> bool:
    pyfuncitem.stash[OUTCOME].result()
    return True
