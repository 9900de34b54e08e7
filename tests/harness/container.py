"""Lets a program believe that it runs in a container."""

import shutil
import subprocess

import pytest

from .lab import Command


def with_memory_limit(command: Command, limit: int) -> Command:
    """The program reads `limit` from files that only it sees. Nothing enforces it."""
    script = (
        "(mount -t tmpfs none /sys/fs/cgroup && cd /sys/fs/cgroup && mkdir memory"
        f' && echo {limit} | tee memory.max >memory/memory.limit_in_bytes) && exec "$@"'
    )
    wrapper = ["unshare", "--map-root-user", "--mount", "sh", "-c", script, "sh"]
    if not shutil.which("unshare") or subprocess.run([*wrapper, "true"], check=False).returncode:
        pytest.skip("this user cannot create a mount namespace")
    return [*wrapper, *command]
