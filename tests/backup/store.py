"""A backup in MinIO."""

from pathlib import Path

from harness.lab import Lab, Settings
from harness.minio import Minio

BUCKET = "backups"


def config_for(lab: Lab, minio: Minio, more: Settings | None = None) -> Path:
    """Creates the bucket, and returns the backup's properties file."""
    minio.create_bucket(BUCKET)
    settings = {key.removeprefix("milena.remote.storage."): value for key, value in minio.tier(BUCKET).items()}
    return lab.properties("backup", {**settings, **(more or {})})
