"""The processor time and the memory of a process, on Linux."""

import os
from pathlib import Path


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    user_ticks, system_ticks = fields[11:13]
    return (int(user_ticks) + int(system_ticks)) / os.sysconf("SC_CLK_TCK")


def resident_mib(pid: int) -> float:
    return _mib(pid, "VmRSS:")


def peak_mib(pid: int) -> float:
    return _mib(pid, "VmHWM:")


def _mib(pid: int, field: str) -> float:
    return int(Path(f"/proc/{pid}/status").read_text().split(field)[1].split()[0]) / 1024
