"""A backup in MinIO."""

from pathlib import Path

from harness.lab import Lab, Settings
from harness.minio import Minio

BUCKET = "backups"


def config_for(lab: Lab, minio: Minio, more: Settings | None = None, is_locked: bool = False) -> Path:
    """Creates the bucket, and returns the backup's properties file."""
    create = minio.create_locked_bucket if is_locked else minio.create_bucket
    create(BUCKET)
    settings = {key.removeprefix("milena.remote.storage."): value for key, value in minio.tier(BUCKET).items()}
    return lab.properties("backup", {**settings, **(more or {})})
