"""How a test waits. It never sleeps for a fixed time, since the machine may be overloaded."""

import os
import time
from collections.abc import Callable
from typing import TypeVar

# Only a failing test waits this long.
PATIENCE_SECONDS = int(os.environ.get("PATIENCE", "300"))
FIRST_PAUSE_SECONDS = 0.05
LONGEST_PAUSE_SECONDS = 0.5

T = TypeVar("T")


def until(what: str, look: Callable[[], T | None], seconds: float = PATIENCE_SECONDS) -> T:
    """Returns the first true result of `look`. An exception from `look` ends the wait."""
    deadline = time.monotonic() + seconds
    pause = FIRST_PAUSE_SECONDS

    while not (result := look()):
        assert time.monotonic() < deadline, f"{what}: not within {seconds} s"
        time.sleep(pause)
        pause = min(2 * pause, LONGEST_PAUSE_SECONDS)
    return result
