"""A MySQL server on 127.0.0.1: conda-forge's, or the one in $MYSQL_BIN."""

import os
import subprocess
import sys
from typing import Any

from support import HERE, Process, free_ports, until  # type: ignore[attr-defined]

SOURCE = "io.debezium.connector.mysql.MySqlConnector"
PASSWORD = "pass word"


def programs() -> str:
    """The directory of mysqld and mysql."""
    if "MYSQL_BIN" in os.environ:
        return os.environ["MYSQL_BIN"]

    prefix = os.path.realpath(os.path.join(HERE, "..", "..", "target", "servers", "mysql"))
    if not os.path.exists(f"{prefix}/bin/mysqld"):
        packages = ["mysql-server=8.4", "mysql-client=8.4"]
        subprocess.run(["micromamba", "create", "-qy", "-p", prefix, "-c", "conda-forge", *packages], check=True)
    return f"{prefix}/bin"


class MySql(Process):
    """`root` needs no password, and `cdc` has PASSWORD and the rights that the manual names."""

    def __init__(self, stack: Any, *flags: str) -> None:
        self.bin = programs()
        self.port: int = free_ports(1)[0]
        self.data = os.path.join(stack.folder, f"mysql-{self.port}")

        server = [f"{self.bin}/mysqld", "--no-defaults", f"--datadir={self.data}", "--innodb-redo-log-capacity=32M"]
        if os.getuid() == 0:
            server.append("--user=root")
        subprocess.run([*server, "--initialize-insecure"], check=True, capture_output=True)

        network = ["--bind-address=127.0.0.1", f"--port={self.port}", f"--socket={self.data}.sock", "--mysqlx=OFF"]
        # A killed process loses nothing that it has written, so no sync is needed.
        speed = ["--sync-binlog=0", "--innodb-flush-log-at-trx-commit=2", "--innodb-doublewrite=OFF"]
        super().__init__(stack, [*server, *network, *speed, "--binlog-row-metadata=FULL", *flags])
        self.add_user("cdc", PASSWORD)

    def start(self) -> None:
        super().start()
        until("MySQL starts", lambda: self.sql("SELECT 1", check=False) == "1", 0.2)

    def add_user(self, name: str, password: str, method: str = "caching_sha2_password") -> None:
        self.sql(f"""
            DROP USER IF EXISTS '{name}'@'%';
            CREATE USER '{name}'@'%' IDENTIFIED WITH {method} BY '{password}';
            GRANT SELECT, RELOAD, SHOW DATABASES, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO '{name}'@'%';
        """)

    def client(self) -> list[str]:
        address = ["--host=127.0.0.1", f"--port={self.port}", "--user=root"]
        output = ["--batch", "--skip-column-names", "--unbuffered", "--default-character-set=utf8mb4"]
        return [f"{self.bin}/mysql", "--no-defaults", *address, *output]

    def sql(self, text: str, check: bool = True) -> str:
        done = subprocess.run(self.client(), input=text, text=True, capture_output=True, check=False)
        if check and done.returncode:
            sys.exit(f"FAILED: {done.stderr}")
        return done.stdout.strip()

    def source(self, prefix: str, server_id: int = 5100) -> dict[str, str]:
        """The smallest configuration of a source."""
        return {
            "connector.class": SOURCE,
            "database.hostname": "127.0.0.1",
            "database.port": str(self.port),
            "database.user": "cdc",
            "database.password": PASSWORD,
            "database.server.id": str(server_id),
            "topic.prefix": prefix,
        }

    def readers(self) -> int:
        """The number of connections that read the binary log."""
        return int(self.sql("SELECT count(*) FROM performance_schema.processlist WHERE command LIKE 'Binlog Dump%'"))
