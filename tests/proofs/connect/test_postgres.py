"""The Postgres connectors against a real server: logins, slots, snapshot modes, errors and sinks."""

import json
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest
from harness.lab import Lab
from harness.programs import milena
from harness.waiting import until

from proofs.connect import changes
from proofs.connect.support import JSON, Broker, Postgres, Worker, expect

pytestmark = pytest.mark.section("postgres")

CONFLUENT = "io.confluent.connect.jdbc.JdbcSinkConnector"


def database(name, sql="CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)"):
    postgres.sql(f"CREATE DATABASE {name}")
    postgres.sql(sql, name)
    return postgres.source(name, name)


def wait_for_events(name, expected):
    found = lambda: " ".join(f"{r['value']['payload']['op']}{r['key']['payload']['id']}" for r in broker.read(f"{name}.public.t") if r["value"])
    until(f"{name} has the events {expected}", lambda: worker.check(name) and len(found()) >= len(expected))
    expect(f"the events of {name}", found(), expected)


def stop(name):
    worker.call("DELETE", f"/connectors/{name}")
    until("the slot is free", lambda: postgres.sql(f"SELECT count(*) FROM pg_replication_slots WHERE slot_name = '{name}' AND active") == "0")


def reports(name, config, text):
    worker.put(name, config)
    until(f"the status of {name} says: {text}", lambda: text in worker.trace(name))
    expect("the password is in the status", "hunter" in worker.trace(name), False)
    stop(name)


def test_logins():
    for user, method in (("md5", "md5"), ("plain", "md5"), ("scram", "scram-sha-256")):
        postgres.sql(f"SET password_encryption = '{method}'; CREATE ROLE {user} SUPERUSER LOGIN PASSWORD 'hünter 2'")
        config = {**database(user), "database.user": user, "database.password": "hünter 2"}
        reports(f"{user}_wrong", {**config, "database.password": "hunter"}, "password authentication failed")
        worker.put(user, config)
        wait_for_events(user, "r1")
        stop(user)


def certificates(folder):
    """A CA, its certificates for the host 127.0.0.1 and the user `holder`, and a self-signed one."""
    openssl = lambda line: subprocess.run(["openssl", *line.split()], cwd=folder, check=True, capture_output=True)
    signed = "-CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE"
    for name, more in (("ca", ""), ("other", ""), ("server", f"{signed} -addext subjectAltName=IP:127.0.0.1"), ("holder", signed)):
        openssl(f"req -x509 -newkey rsa:2048 -nodes -subj /CN={name} -keyout {name}.key -out {name}.crt {more}")
    openssl("pkcs8 -topk8 -in holder.key -outform DER -passout pass:hunter -out holder.pk8")
    openssl("pkcs8 -topk8 -in holder.key -outform DER -nocrypt -out plain.pk8")
    openssl("pkcs12 -export -in holder.crt -inkey holder.key -passout pass:hunter -out holder.p12")
    if os.getuid() == 0:
        shutil.chown(f"{folder}/server.key", "nobody")


def test_encryption():
    """Each sslmode against a server that wants TLS of one user, a certificate of another, and no TLS of a third."""
    reports("unencrypted", {**postgres.source("unencrypted"), "database.sslmode": "require"}, "does not offer it")
    folder = stack.folder
    certificates(folder)
    lines = ["host all postgres 127.0.0.1/32 trust", "hostssl all secure 127.0.0.1/32 scram-sha-256", "hostssl all holder 127.0.0.1/32 cert", "hostnossl all open 127.0.0.1/32 trust"]
    with open(f"{folder}/hba", "w", encoding="ascii") as file:
        file.write("\n".join(lines))
    server = Postgres(stack, "ssl=on", f"ssl_cert_file={folder}/server.crt", f"ssl_key_file={folder}/server.key", f"ssl_ca_file={folder}/ca.crt", f"hba_file={folder}/hba")
    server.sql("CREATE TABLE t (id int PRIMARY KEY, note text); INSERT INTO t VALUES (1); CREATE DATABASE copy;")
    server.sql("".join(f"CREATE ROLE {user} SUPERUSER LOGIN PASSWORD 'hunter';" for user in ("secure", "holder", "open")))
    full, holder = {"sslmode": "verify-full", "sslrootcert": f"{folder}/ca.crt"}, {"user": "holder", "sslcert": f"{folder}/holder.crt", "sslpassword": "hunter"}
    cases = [
        ({"sslmode": "disable"}, "no pg_hba.conf entry"), ({"sslmode": "allow"}, None), ({}, None), ({"user": "open"}, None), (full, None),
        ({"user": "open", "sslmode": "require"}, "no pg_hba.conf entry"), ({"sslmode": "verify-full"}, "TLS to Postgres failed"),
        ({**full, "hostname": "localhost"}, "TLS to Postgres failed"), ({**full, "hostname": "localhost", "sslmode": "verify-ca"}, None),
        ({"sslmode": "verify-ca", "sslrootcert": f"{folder}/other.crt"}, "TLS to Postgres failed"), ({**full, "sslrootcert": f"{folder}/none"}, f"{folder}/none"),
        ({**full, "user": "holder"}, "client certificate"), ({**full, **holder, "sslkey": f"{folder}/holder.key", "sslpassword": ""}, None),
        ({**full, **holder, "sslkey": f"{folder}/holder.pk8"}, None), ({**full, **holder, "sslcert": "", "sslkey": f"{folder}/holder.p12"}, None),
        ({**full, **holder, "sslkey": f"{folder}/plain.pk8"}, None),
        ({"sslmode": "require", "sslfactory": "org.postgresql.ssl.DefaultJavaSSLFactory"}, "TLS to Postgres failed"),
    ]  # fmt: skip
    for number, (keys, refusal) in enumerate(cases):
        name, keys = f"tls{number}", {f"database.{key}": value for key, value in {"user": "secure", "password": "hunter", **keys}.items()}
        config = {**server.source(name), **keys, "snapshot.mode": "initial_only"}
        if refusal:
            reports(name, config, refusal)
        else:
            worker.put(name, config)
            wait_for_events(name, "r1")
            stop(name)
    sink = server.sink("copy", "secret.public.t")
    worker.put("secret", {**server.source("secret"), "database.user": "secure", "database.password": "hunter", "database.sslmode": "require"})
    worker.put("kept", {**sink, "connection.url": sink["connection.url"] + f"?user=secure&password=hunter&ssl=true&sslrootcert={folder}/ca.crt"})
    until("it streams", lambda: worker.check("secret") and server.is_streaming("secret"))
    server.sql("INSERT INTO t SELECT n, repeat(md5(n::text), 100) FROM generate_series(2, 2000) n")
    total = "SELECT count(*), sum(hashtext(note)) FROM "
    until("the copy is equal", lambda: worker.check("secret", "kept") and server.sql(total + "secret_public_t", "copy", check=False) == server.sql(total + "t"))
    stop("secret")
    stop("kept")


def test_quiet_slot():
    """Other tables and other databases write, and the captured table does not."""
    worker.put("quiet", {**database("quiet"), "table.include.list": "public.t", "status.update.interval.ms": "1000"})
    until("it streams", lambda: postgres.is_streaming("quiet"))
    for name in ("quiet", "postgres"):
        lsn = postgres.sql("CREATE TABLE noise AS SELECT generate_series(1, 50000); SELECT pg_current_wal_lsn()", name)
        is_released = f"CHECKPOINT; SELECT restart_lsn >= '{lsn}' FROM pg_replication_slots WHERE slot_name = 'quiet'"
        until("the slot releases the log", lambda: postgres.sql(is_released) == "t", pause=1)
    broker.process.send_signal(signal.SIGSTOP)
    lsn = postgres.sql("INSERT INTO t VALUES (2); SELECT pg_current_wal_lsn()", "quiet")
    is_confirmed = f"SELECT confirmed_flush_lsn >= '{lsn}' FROM pg_replication_slots WHERE slot_name = 'quiet'"
    time.sleep(4)
    early = postgres.sql(is_confirmed)
    broker.process.send_signal(signal.SIGCONT)
    expect("a change is confirmed before the broker has it", early, "f")
    until("the change is confirmed", lambda: postgres.sql(is_confirmed) == "t")
    # Postgres shuts down only when its log is confirmed
    postgres.kill(signal.SIGINT)
    until("the status shows the outage", lambda: "unavailable" in worker.trace("quiet"))
    postgres.start()
    postgres.sql("INSERT INTO t VALUES (3)", "quiet")
    wait_for_events("quiet", "r1 c2 c3")
    stop("quiet")


def test_snapshot_modes():
    cases = {"initial": "r1 c2 c3", "always": "r1 c2 r1 r2 r3 c3", "no_data": "c2 c3", "when_needed": "r1 c2 r1 r2 r3"}
    for name, expected in cases.items():
        config = {**database(name), "snapshot.mode": name, "publication.autocreate.mode": "filtered"}
        worker.put(name, config)
        until("it streams", lambda: postgres.is_streaming(name))
        lsn = postgres.sql("INSERT INTO t VALUES (2); SELECT pg_current_wal_lsn()", name)
        until("it is stored", lambda: postgres.sql(f"SELECT confirmed_flush_lsn >= '{lsn}' FROM pg_replication_slots WHERE slot_name = '{name}'") == "t")
        stop(name)
        postgres.sql("INSERT INTO t VALUES (3)", name)
        if name == "when_needed":
            postgres.sql(f"SELECT pg_drop_replication_slot('{name}')")
            reports(name, {**config, "snapshot.mode": "initial"}, "is missing or no longer has the stored offset")
        worker.put(name, config)
        wait_for_events(name, expected)
        stop(name)
    worker.put("once", {**database("once"), "snapshot.mode": "initial_only"})
    wait_for_events("once", "r1")
    expect("slots", postgres.sql("SELECT count(*) FROM pg_replication_slots WHERE slot_name = 'once' OR temporary"), "0")
    stop("once")


def test_snapshot_under_load():
    """Rows that are inserted while the connector starts appear once: in the snapshot or in the stream. The second slot exists before."""
    for name in ("busy", "reused"):
        config = database(name, "CREATE TABLE t (id serial PRIMARY KEY); CREATE PUBLICATION dbz_publication FOR ALL TABLES")
        if name == "reused":
            postgres.sql("SELECT pg_create_logical_replication_slot('reused', 'pgoutput')", name)
        load = "DO $$ BEGIN FOR n IN 1..3000 LOOP INSERT INTO t DEFAULT VALUES; COMMIT; PERFORM pg_sleep(0.001); END LOOP; END $$"
        postgres.sql("INSERT INTO t DEFAULT VALUES", name)
        worker.put(name, config)
        postgres.sql(load, name)
        until("the last row arrives", lambda: (broker.last_key(f"{name}.public.t") or {}).get("payload") == {"id": 3001})
        expect("ids", [r["key"]["payload"]["id"] for r in broker.read(f"{name}.public.t")], list(range(1, 3002)))
        stop(name)


def test_interrupted_snapshot():
    """A row that the first attempt has delivered is deleted before the second. The second finds a table rewritten."""
    tables = "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 20000); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1)"
    small = {"max.batch.size": "10", "value.converter": JSON, "value.converter.schemas.enable": "false"}
    worker.put("again", {**database("again", tables), **small})
    worker.kill_when("the snapshot begins", lambda: broker.end_offset("again.public.t") > 500)
    expect("the snapshot was interrupted", broker.read("again.public.u"), [])
    postgres.sql("DELETE FROM t WHERE id = 1", "again")
    first_attempt = broker.end_offset("again.public.t")
    worker.start()
    until("the snapshot begins again", lambda: broker.end_offset("again.public.t") > first_attempt + 500, pause=0.01)
    postgres.sql("ALTER TABLE u ALTER id TYPE bigint", "again")
    until("the delete arrives", lambda: worker.check("again") and (broker.last_key("again.public.t") or {}).get("payload") == {"id": 1})
    last = {record["key"]["payload"]["id"]: record["value"] for record in broker.read("again.public.t")}
    expect("the rows", sorted(key for key, value in last.items() if value), list(range(2, 20001)))
    expect("rows of the rewritten table", len(broker.read("again.public.u")), 1)
    stop("again")


def test_old_changes():
    """The catalog has changed again before the connector reads the changes."""
    config = {**database("late", "CREATE TABLE t (id int PRIMARY KEY, a text); CREATE PUBLICATION dbz_publication FOR ALL TABLES"), "snapshot.mode": "no_data"}
    postgres.sql("""SELECT pg_create_logical_replication_slot('late', 'pgoutput'); INSERT INTO t VALUES (1, NULL); UPDATE t SET a = 'x';
        ALTER TABLE t ALTER a SET NOT NULL; ALTER TABLE t RENAME id TO number""", "late")
    worker.put("late", config)
    wait_for_events("late", "c1 u1")
    expect("values", [r["value"]["payload"]["after"]["a"] for r in broker.read("late.public.t")], [None, "x"])
    stop("late")


def test_replica_identities():
    tables = "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE u (n int NOT NULL); CREATE UNIQUE INDEX by_n ON u (n); INSERT INTO t VALUES (1, 5)"
    worker.put("whole", {**database("whole", tables), "replica.identity.autoset.values": "public.t:FULL, .*u:INDEX by_n"})
    until("it streams", lambda: worker.check("whole") and postgres.is_streaming("whole"))
    expect("identities", postgres.sql("UPDATE t SET n = 6; SELECT relreplident FROM pg_class WHERE relname = 'u'", "whole"), "i")
    wait_for_events("whole", "r1 u1")
    expect("the old row", broker.read("whole.public.t")[1]["value"]["payload"]["before"], {"id": 1, "n": 5})
    stop("whole")


def test_unchanged_values():
    """Large values survive an update of another column and of the key: in a mirror, and behind transforms and another placeholder."""
    many = lambda item: f"(SELECT array_agg({item}) FROM generate_series(1, 3000) n)"
    values = {"text": changes.LONG, "numeric": "repeat('123', 3000)::numeric", "varbit": "repeat('10', 15000)::varbit", "float8[]": many("n / 7.0"),
              "smallint[]": many("n"), "int[]": many("n"), "bool[]": many("n > 9"), "numeric(9,2)[]": many("n"), "date[]": many("date '2020-01-01' + n"),
              "mood[]": many("'ok'::mood"), "uuid[]": many("md5(n::text)::uuid"), "inet[]": many("inet '10.0.0.0' + n"), "jsonb": f"to_jsonb({changes.LONG})"}  # fmt: skip
    values.update({"vector": many("n") + "::vector"} if "vector" in changes.EXTENSIONS else {})
    kinds = [kind + constraint for constraint in ("", " NOT NULL") for kind in values]
    tables = changes.TABLES.split("CREATE TABLE")[0] + f"CREATE TABLE t (id varchar(9) PRIMARY KEY, n int, {changes.columns(kinds)});"
    uncompressed = "".join(f"ALTER TABLE t ALTER c{number} SET STORAGE EXTERNAL;" for number in range(len(kinds)))
    source = database("large", f"{tables}{uncompressed}INSERT INTO t VALUES ('a', 0, {', '.join([*values.values()] * 2)})")
    unwrap = {"transforms": "u", "transforms.u.type": "io.debezium.transforms.ExtractNewRecordState", "transforms.u.delete.tombstone.handling.mode": "tombstone"}
    worker.put("large", source)
    worker.put("flat", {**postgres.source("flat", "large"), **unwrap, "unavailable.value.placeholder": "gone"})
    for name in ("large", "flat"):
        database(f"{name}_copy", tables)
        worker.put(f"{name}_copy", {**postgres.sink(f"{name}_copy", f"{name}.public.t"), "collection.name.format": "t"})
        until("it streams", lambda: worker.check(name) and postgres.is_streaming(name))
    digests = "SELECT " + ", ".join(f"md5(c{number}::text)" for number in range(len(kinds))) + " FROM t"
    for change, row in (("n = 1", "a|1"), ("id = 'b''c'", "b'c|1"), ("n = 2", "b'c|2")):
        expected = postgres.sql(f"UPDATE t SET {change}; {digests}", "large").split("|")
        for copy in ("large_copy", "flat_copy"):
            until(f"{copy} has {change}", lambda: worker.check("large", "flat", copy) and postgres.sql("SELECT id, n FROM t", copy) == row)
            found = postgres.sql(digests, copy).split("|")
            expect(f"changed columns in {copy} after {change}", [kind for kind, a, b in zip(kinds, found, expected, strict=True) if a != b], [])
    after = broker.read("large.public.t")[1]["value"]["payload"]["after"]
    expect("values that the server has sent", [kind for number, kind in enumerate(kinds) if len(json.dumps(after[f"c{number}"])) > 200], [])
    for name in ("large", "flat", "large_copy", "flat_copy"):
        stop(name)


def test_row_security():
    config = database("hidden")
    postgres.sql("""CREATE ROLE reader LOGIN REPLICATION PASSWORD 'hunter'; GRANT SELECT ON t TO reader;
        CREATE PUBLICATION dbz_publication FOR ALL TABLES; ALTER TABLE t ENABLE ROW LEVEL SECURITY""", "hidden")
    config.update({"database.user": "reader", "database.password": "hunter"})
    reports("hidden", config, "row-level security")
    postgres.sql("ALTER ROLE reader BYPASSRLS")
    worker.put("hidden", config)
    wait_for_events("hidden", "r1")
    until("it streams", lambda: postgres.is_streaming("hidden"))
    postgres.sql(f"ALTER ROLE reader NOBYPASSRLS; ALTER TABLE t ADD note text; UPDATE t SET note = {changes.LONG}", "hidden")
    postgres.sql("UPDATE t SET id = 2", "hidden")
    until("the log names the hidden value", lambda: worker.check("hidden") and "cannot be read (SQLSTATE 42501)" in Path(worker.log).read_text("utf-8"))
    stop("hidden")


def test_partitioned_tables():
    """The first partition appears while the task runs. The cure in the message works."""
    config = {**database("parts", "CREATE TABLE t (id int PRIMARY KEY) PARTITION BY RANGE (id)"), "table.include.list": "public.t"}
    worker.put("parts", config)
    until("it streams", lambda: worker.check("parts") and postgres.is_streaming("parts"))
    postgres.sql("CREATE TABLE t_1 PARTITION OF t DEFAULT; INSERT INTO t VALUES (1)", "parts")
    cure = until("the task names the cure", lambda: worker.trace("parts").partition("or run ")[2])
    stop("parts")
    config.update({"topic.prefix": "root", "slot.name": "root"})
    reports("root", config, "public.t_1, which are not captured")
    postgres.sql(cure, "parts")
    worker.put("root", config)
    until("it streams", lambda: postgres.is_streaming("root"))
    postgres.sql("INSERT INTO t VALUES (2)", "parts")
    wait_for_events("root", "r1 c2")
    stop("root")


def loses_changes(name, sql, reason):
    """While the connector is stopped, `sql` takes a change away from its slot."""
    config = database(name)
    worker.put(name, config)
    wait_for_events(name, "r1")
    until("it streams", lambda: postgres.is_streaming(name))
    stop(name)
    postgres.sql(f"INSERT INTO t VALUES (2); {sql}", name)
    reports(name, config, reason)
    worker.put(name, {**config, "snapshot.mode": "when_needed"})
    wait_for_events(name, "r1 r1 r2")
    postgres.sql("INSERT INTO t VALUES (3)", name)
    wait_for_events(name, "r1 r1 r2 c3")
    stop(name)


def test_advanced_slot():
    loses_changes("passed", "SELECT pg_replication_slot_advance('passed', pg_current_wal_lsn())", "advanced beyond the stored offset")


def test_invalidated_slot():
    limit = lambda size: f"ALTER SYSTEM SET max_slot_wal_keep_size = {size}; SELECT pg_reload_conf(); SELECT pg_sleep(0.5);"
    wait = "SELECT pg_switch_wal(); CREATE TABLE noise (); DROP TABLE noise; CHECKPOINT;" * 4
    loses_changes("lost", limit(0) + wait + limit(-1), "invalidated by Postgres")


def test_source_errors():
    config = database("errors")
    postgres.sql("SELECT pg_create_logical_replication_slot('other', 'test_decoding')", "errors")
    reports("plugin", {**config, "slot.name": "other"}, "uses the plugin test_decoding")
    reports("foreign", {**postgres.source("foreign"), "slot.name": "other"}, "does not belong to this database")
    reports("unpublished", {**config, "publication.autocreate.mode": "disabled"}, "dbz_publication does not exist")
    for key, value in (("database.sslmode", "verify-ca"), ("signal.data.collection", "public.signals"), ("table.include.list", "a(b")):
        status, body = worker.call("PUT", "/connectors/refused/config", {**config, key: value})
        expect(f"the answer to {key}", (status, key in body["message"]), (400, True))


def test_types_round_trip():
    """Into a created table and into an existing one, for the types that events hold completely."""
    lossy = ("money", "bit(1)", "varbit", "timetz", "interval", "line", "lseg", "box", "path", "polygon", "circle", "hstore", "numeric", "\"char\"")
    unknown = ("int4multirange", "tsquery", "pg_lsn", "pg_snapshot", "jsonpath", "regclass", "xid", "tid", "pair", "positive[]", "xml[]", "point[]")
    kinds = [(kind, [v for v in values if (v != "NaN" or "numeric" not in kind) and "]={" not in v]) for kind, *values in changes.TYPES]
    kinds = [(kind, values) for kind, values in kinds if kind not in unknown and not kind.startswith(lossy) or kind.startswith("numeric(")]
    kinds += [("numeric", ["-12.345"]), ("interval", ["-27:00:01.5"]), ("timetz", ["10:00:00+00"])]
    tables = changes.TABLES.split("CREATE TABLE")[0] + f"CREATE TABLE t (id int PRIMARY KEY, {changes.columns(kind for kind, _ in kinds)});"
    rows = [[str(row)] + [changes.literal(values[row]) if row < len(values) else "NULL" for _, values in kinds] for row in range(changes.ROWS)]
    worker.put("typed", database("typed", tables + "".join(f"INSERT INTO t VALUES ({', '.join(row)});" for row in rows)))
    database("existing", tables)
    database("created", "")
    for name in ("existing", "created"):
        worker.put(name, {**postgres.sink(name, "typed.public.t"), "collection.name.format": "t"})
        until(f"{name} has all rows", lambda: worker.check("typed", name) and postgres.sql("SELECT count(*) FROM t", name, check=False) == str(len(rows)))
        query = f"SET TimeZone = UTC; SELECT {', '.join(f'c{n}' for n in range(len(kinds)))} FROM t ORDER BY id"
        for got, expected in zip(postgres.sql(query, name).split("|"), postgres.sql(query, "typed").split("|"), strict=True):
            expect(f"a value in {name}", got, expected)
        stop(name)
    stop("typed")


def test_truncation():
    worker.put("emptied", {**database("emptied"), "skipped.operations": "none"})
    database("mirror", "")
    worker.put("mirror", {**postgres.sink("mirror", "emptied.public.t"), "truncate.enabled": "true"})
    until("it streams", lambda: postgres.is_streaming("emptied"))
    postgres.sql("BEGIN; TRUNCATE t; INSERT INTO t VALUES (2); COMMIT", "emptied")
    until("only the new row is left", lambda: worker.check("mirror") and postgres.sql("TABLE emptied_public_t", "mirror", check=False) == "2")
    stop("emptied")
    stop("mirror")


def produce(topic, pairs):
    def encoded(fields):
        if fields is None:
            return ""
        schema = [{"field": name, "type": "int32" if isinstance(value, int) else "string", "optional": name != "id"} for name, value in fields.items()]
        return json.dumps({"schema": {"type": "struct", "fields": schema}, "payload": fields})

    lines = "".join(f"{encoded({'id': key})}\t{encoded(value)}\n" for key, value in pairs)
    expect("kcat", broker.kcat("-PZ", "-K", "\t", "-t", topic, input=lines.encode()).returncode, 0)


def test_sink_modes():
    database("target", "CREATE TABLE checked (id int PRIMARY KEY, n int CHECK (n > 0)); CREATE TABLE known (id int PRIMARY KEY, n int); INSERT INTO known VALUES (1, 0)")
    base = {"connector.class": CONFLUENT, "connection.url": f"jdbc:postgresql://127.0.0.1:{postgres.port}/target?user=postgres", "value.converter": JSON}
    keyed, creating = {"pk.mode": "record_key", "insert.mode": "upsert"}, {"auto.create": "true", "auto.evolve": "true"}
    odd = "a\"b'); DROP TABLE known; --\\"
    cases = {
        "plain": (creating, [(1, {"n": 1}), (1, {"n": 1})], "1\n1"),
        "offsets": ({**creating, "pk.mode": "kafka", "fields.whitelist": "n"}, [(1, {"n": 5, "m": 6})], "offsets|0|0|5"),
        "quoted": ({**keyed, **creating, "delete.enabled": "true"}, [(1, {"n": 1}), (2, {"n": 2}), (1, None), (2, {"n": 3, odd: odd})], f"2|3|{odd}"),
        "known": ({**keyed, "insert.mode": "update"}, [(2, {"n": 2}), (1, {"n": 1})], "1|1"),
        "checked": ({**keyed, "errors.tolerance": "all"}, [(1, {"n": 1}), (2, {"n": -1}), (3, {"n": "x"}), (4, {"m": 1}), (5, {"n": 5})], "1|1\n5|5"),
    }
    for name, (config, pairs, expected) in cases.items():
        produce(name, pairs)
        worker.put(name, {**base, **config, "topics": name})
        until(f"{name} has its rows", lambda: worker.check(name) and postgres.sql(f"SELECT * FROM {name} ORDER BY 1", "target", check=False) == expected)
        stop(name)
    reports("missing", {**base, "topics": "plain", "table.name.format": "absent"}, "auto.create=true")
    reports("tombstone", {**base, **keyed, **creating, "topics": "quoted", "table.name.format": "other"}, "delete.enabled")


def confluent_sink(name, **keys):
    """Upserts the topic `name` into the table of that name in the database of that name."""
    address = {"connection.url": f"jdbc:postgresql://127.0.0.1:{postgres.port}/{name}", "connection.user": "postgres"}
    modes = {"pk.mode": "record_key", "insert.mode": "upsert", "delete.enabled": "true"}
    return {"connector.class": CONFLUENT, "topics": name, **address, **modes, **{key.replace("_", "."): value for key, value in keys.items()}}


def freeze_and_replace(name, config, old_records):
    """A worker is frozen while Postgres blocks its task. Another one writes n = 3, and then the first continues."""
    topics = {f"{what}_storage_topic": f"{name}-{what}" for what in ("config", "offset", "status")}
    former = Worker(broker, group_id=name, **topics)
    with subprocess.Popen(postgres.psql(name), stdin=subprocess.PIPE, text=True) as blocker:
        print(f"BEGIN; LOCK TABLE {name};", file=blocker.stdin, flush=True)
        locks = f"SELECT pid FROM pg_locks WHERE relation = '{name}'::regclass AND "
        until("the table is locked", lambda: postgres.sql(locks + "granted", name))
        produce(name, old_records)
        former.put(name, config)
        session = until("the task waits for the table", lambda: former.check(name) and postgres.sql(locks + "NOT granted", name))
        former.process.send_signal(signal.SIGSTOP)

    produce(name, [(1, {"n": 3})])
    present = Worker(broker, group_id=name, **topics)
    row = f"SELECT n FROM {name}"
    until("the next owner writes", lambda: present.check(name) and postgres.sql(row, name) == "3")
    until("it commits", lambda: f'"kafka_offset": {len(old_records) + 1}' in json.dumps(present.call("GET", f"/connectors/{name}/offsets")))

    former.process.send_signal(signal.SIGCONT)
    until("the former task has no session", lambda: not postgres.sql(f"SELECT 1 FROM pg_stat_activity WHERE pid = {session}"))
    expect(f"the row of {name} after the former task has continued", postgres.sql(row, name), "3")
    produce(name, [(1, {"n": 4})])
    until("the sink goes on", lambda: present.check(name) and postgres.sql(row, name) == "4")
    former.kill()
    present.kill()


def test_frozen_before_writing():
    database("before", "CREATE TABLE before (id int PRIMARY KEY, n int)")
    freeze_and_replace("before", confluent_sink("before", auto_evolve="true"), [(1, {"n": 1, "added": 1})])


def test_frozen_while_writing():
    """The user may only change rows. The refused record makes the former task write the others one by one."""
    database("during", """CREATE TABLE during (id int PRIMARY KEY, n int CHECK (n > 0)); REVOKE CREATE ON SCHEMA public FROM PUBLIC;
        CREATE ROLE writer LOGIN PASSWORD 'hunter'; GRANT SELECT, INSERT, UPDATE ON during TO writer""")
    config = confluent_sink("during", connection_user="writer", connection_password="hunter", errors_tolerance="all")
    freeze_and_replace("during", config, [(1, {"n": 1}), (1, {"n": -1}), (1, {"n": 2})])


def test_frozen_before_committing():
    """The former task keeps its locks, so the next owner must end its session."""
    database("holding", "CREATE TABLE holding (id int PRIMARY KEY, n int); CREATE ROLE keeper LOGIN PASSWORD 'hunter'; GRANT ALL ON holding TO keeper")
    freeze_and_replace("holding", confluent_sink("holding", connection_user="keeper", connection_password="hunter"), [(1, {"n": 1})])
    expect("a session was ended", "terminating connection due to administrator command" in Path(postgres.log).read_text("utf-8"), True)


def test_sinks_of_two_clusters():
    """Group and topic have the same names in both. One sink waits for its table, and the other must not end its session."""
    database("regions", "CREATE TABLE regions (id int PRIMARY KEY, n int); CREATE TABLE west (LIKE regions INCLUDING ALL)")
    produce("regions", [(1, {"n": 1})])
    west = Broker(stack)
    west_worker = Worker(west)
    records = broker.kcat("-Ce", "-K", "\t", "-t", "regions").stdout
    expect("kcat", west.kcat("-P", "-K", "\t", "-t", "regions", input=records).returncode, 0)

    with subprocess.Popen(postgres.psql("regions"), stdin=subprocess.PIPE, text=True) as blocker:
        print("BEGIN; LOCK TABLE regions;", file=blocker.stdin, flush=True)
        locks = "SELECT pid FROM pg_locks WHERE relation = 'regions'::regclass AND "
        until("the table is locked", lambda: postgres.sql(locks + "granted", "regions"))
        worker.put("regions", confluent_sink("regions"))
        session = until("the task waits for the table", lambda: postgres.sql(locks + "NOT granted", "regions"))

        west_worker.put("regions", confluent_sink("regions", table_name_format="west"))
        until("the other sink writes", lambda: west_worker.check("regions") and postgres.sql("SELECT n FROM west", "regions"))
        expect("the session that waits", postgres.sql(locks + "NOT granted", "regions"), session)
    stop("regions")
    west_worker.kill()
    west.kill()


def test_fence_allows_going_back():
    """Offsets are reset; then connector and topic are created again; then the user may not take locks."""
    database("back", "CREATE TABLE back (id int PRIMARY KEY, n int)")
    has = lambda n: until(f"the row has {n}", lambda: worker.check("back") and postgres.sql("SELECT n FROM back", "back") == str(n))
    produce("back", [(1, {"n": 1}), (1, {"n": 2})])
    worker.put("back", confluent_sink("back"))
    has(2)

    worker.call("PUT", "/connectors/back/stop")
    until("the offsets are reset", lambda: worker.call("DELETE", "/connectors/back/offsets")[0] == 200)
    postgres.sql("UPDATE back SET n = 0", "back")
    worker.call("PUT", "/connectors/back/resume")
    has(2)

    stop("back")
    until("the task has stopped", lambda: not postgres.sql("SELECT 1 FROM pg_stat_activity WHERE datname = 'back' AND application_name = 'milena'"))
    subprocess.run([milena(), "topic", "delete", "back", "-b", broker.address], check=True, capture_output=True)
    produce("back", [(1, {"n": 5})])
    worker.put("back", confluent_sink("back"))
    has(5)

    postgres.sql("""CREATE ROLE lockless LOGIN PASSWORD 'hunter'; GRANT ALL ON back TO lockless;
        REVOKE EXECUTE ON FUNCTION pg_advisory_xact_lock(int, int) FROM PUBLIC""", "back")
    worker.put("back", confluent_sink("back", connection_user="lockless", connection_password="hunter"))
    until("the log names the missing fence", lambda: "cannot call pg_advisory_xact_lock" in Path(worker.log).read_text("utf-8"))
    produce("back", [(1, {"n": 6})])
    has(6)
    stop("back")


def test_refusals_in_a_large_batch():
    database("sifted", "CREATE TABLE sifted (id int PRIMARY KEY, n int CHECK (n NOT IN (0, 49, 50, 299)))")
    produce("sifted", [(n % 100, {"n": n}) for n in range(300)])
    worker.put("sifted", confluent_sink("sifted", errors_tolerance="all", errors_deadletterqueue_topic_name="refused"))
    until("the last record is refused", lambda: worker.check("sifted") and len(broker.read("refused")) >= 4)
    expect("the refused records", [record["value"]["payload"]["n"] for record in broker.read("refused")], [0, 49, 50, 299])
    expect("the rows", postgres.sql("SELECT n FROM sifted ORDER BY n", "sifted").split(), [str(n) for n in range(199, 299)])
    stop("sifted")


def test_assignment_casts():
    """Each column gets what Postgres assigns to it from the typed value that a JDBC driver sends."""
    double, single = {"type": "double"}, {"type": "float"}
    decimal = {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}}
    named = lambda kind, name: {"type": kind, "name": f"io.debezium.time.{name}"}
    zoned = (named("string", "ZonedTimestamp"), "2020-01-01T01:00:00+02:00", "timestamptz '2020-01-01 01:00+02'")
    millis = (named("int64", "Timestamp"), 86_461_000, "timestamp '1970-01-02 00:01:01'")
    cases = [
        ("int", double, 3.0, "3.0::float8"), ("bigint", double, 2.5, "2.5::float8"), ("bigint", double, 1e18, "1e18::float8"),
        ("smallint", single, -3.5, "-3.5::float4"), ("bigint", decimal, "ASw=", "3.00"), ("int", decimal, "APo=", "2.50"),
        ("pieces", double, 7.6, "7.6::float8"), ("numeric(4,1)", decimal, "AP8=", "2.55"), ("money", decimal, "AP8=", "2.55"),
        ("int[]", {"type": "array", "items": double}, [1.0, 2.6], "'{1,2.6}'::float8[]"), ("real", {"type": "int64"}, 5, "5::int8"),
        ("text", {"type": "boolean"}, True, "true"), *((kind, *zoned) for kind in ("date", "time", "timetz", "timestamp")),
        *((kind, *millis) for kind in ("date", "time", "timestamptz")), ("timestamp", named("int32", "Date"), 1, "date '1970-01-02'"),
        ("time", named("string", "IsoTimestamp"), "2020-01-01T10:00:00Z", "timestamp '2020-01-01 10:00'"),
        ("time", named("int64", "MicroDuration"), 61_000_000, "interval '61 s'"), ("interval", named("int32", "Time"), 61_000, "time '00:01:01'"),
        ("interval", named("string", "IsoTime"), "10:00:00Z", "time '10:00'"),
    ]  # fmt: skip
    columns = changes.columns(kind for kind, *_ in cases)
    database("casts", f"""SET TimeZone = UTC; CREATE DOMAIN amount AS int; CREATE DOMAIN pieces AS amount;
        CREATE TABLE casts (id int PRIMARY KEY, {columns}); INSERT INTO casts VALUES (0, {', '.join(typed for *_, typed in cases)})""")

    def line(key_type, key, has_value=True):
        fields = [{**schema, "field": f"c{number}"} for number, (_, schema, *_) in enumerate(cases)]
        value = {"schema": {"type": "struct", "fields": fields}, "payload": {f"c{number}": case[2] for number, case in enumerate(cases)}}
        return f"{json.dumps({'schema': {'type': key_type}, 'payload': key})}\t{json.dumps(value) if has_value else ''}\n"

    # in one batch: a key of another type, one that is deleted as it was stored, and one that is out of range
    lines = [line("int32", 1), line("double", 2.6), line("double", 2.6, False), line("double", 1e10), line("double", 4.0)]
    expect("kcat", broker.kcat("-PZ", "-K", "\t", "-t", "casts", input="".join(lines).encode()).returncode, 0)
    worker.put("casts", confluent_sink("casts", pk_fields="id", errors_tolerance="all", errors_log_enable="true"))
    until("the last row is written", lambda: worker.check("casts") and postgres.sql("SELECT 1 FROM casts WHERE id = 4", "casts"))
    rows = [row.split("|", 1) for row in postgres.sql("SELECT * FROM casts ORDER BY id", "casts").splitlines()]
    expect("the rows", rows, [[key, rows[0][1]] for key in ("0", "1", "4")])
    stop("casts")


def test_recipe_keeps_nulls():
    """The two configurations of "Copy a database" in the manual, with the addresses of this server."""
    manual = (Path(__file__).parents[3] / "docs" / "use" / "connect-postgres.md").read_text("utf-8")
    source, sink = (json.loads(block.split("```")[0])["config"] for block in manual.split("```json")[1:3])
    database("shop", "CREATE TABLE orders (id int PRIMARY KEY, paid timestamptz DEFAULT now(), state text DEFAULT 'new'); INSERT INTO orders VALUES (1, NULL, NULL)")
    database("shop_copy", "")
    source.update({"database.hostname": "127.0.0.1", "database.port": str(postgres.port), "slot.name": "shop"})
    sink.update({"connection.url": f"jdbc:postgresql://127.0.0.1:{postgres.port}/shop_copy"})
    for name, config in (("shop", source), ("shop_copy", sink)):
        worker.put(name, config)
        expect(f"the warnings of {name}", worker.call("PUT", f"/connectors/{name}/config", config)[1].get("warnings"), None)
    copied = lambda: postgres.sql("SELECT id, paid, state FROM shop_public_orders", "shop_copy", check=False)
    expect("the copy", until("the row is copied", lambda: worker.check("shop", "shop_copy") and copied()), "1||")
    stop("shop")
    stop("shop_copy")


def test_binary_outbox():
    table = "CREATE TABLE outbox (id int PRIMARY KEY, aggregatetype text, aggregateid text, payload bytea); INSERT INTO outbox VALUES (1, 'letter', '1', 'hello')"
    router = {"transforms": "o", "transforms.o.type": "io.debezium.transforms.outbox.EventRouter"}
    worker.put("outbox", {**database("outbox", table), **router, "value.converter": "io.debezium.converters.BinaryDataConverter"})
    records = until("the message arrives", lambda: worker.check("outbox") and broker.read("outbox.event.letter"))
    expect("the payload", [record["value"] for record in records], ["hello"])
    stop("outbox")


def test_sink_validation():
    database("tried", "CREATE ROLE tried LOGIN PASSWORD 'right'")

    def errors(**keys):
        config = {"name": "tried", **confluent_sink("tried", connection_user="tried", **keys)}
        answer = until("the worker answers", lambda: (reply := worker.call("PUT", f"/connector-plugins/{CONFLUENT}/config/validate", config))[0] == 200 and reply[1])
        return {entry["value"]["name"]: entry["value"]["errors"][0] for entry in answer["configs"] if entry["value"]["errors"]}

    expect("the errors of a right login", errors(connection_password="right"), {})
    refusal = errors(connection_password="hunter")["connection.url"]
    expect(refusal, ("password authentication failed" in refusal, "hunter" in refusal), (True, False))


def test_expanding_records():
    """A record of 2 KB whose bit strings would take 800 MB as text is refused, and the next one is written."""
    database("bounded", "")
    bits = {"type": "bytes", "name": "io.debezium.data.Bits", "parameters": {"length": "80000000"}, "optional": True}
    schema = {"type": "struct", "fields": [{**bits, "field": f"b{number}"} for number in range(10)]}
    lines = "".join(json.dumps({"schema": schema, "payload": {f"b{number}": value for number in range(10)}}) + "\n" for value in ("AQ==", None))
    expect("kcat", broker.kcat("-P", "-t", "bounded", input=lines.encode()).returncode, 0)
    modes = {"insert.mode": "insert", "primary.key.mode": "none", "delete.enabled": "false", "errors.tolerance": "all"}
    worker.put("bounded", {**postgres.sink("bounded", "bounded"), **modes})
    found = until("a row is written", lambda: worker.check("bounded") and postgres.sql("SELECT b0 IS NULL FROM bounded", "bounded", check=False))
    expect("rows, and whether the worker stayed below 500 MiB", (found, worker.peak_megabytes() < 500), ("t", True))
    stop("bounded")


@pytest.fixture(scope="module", autouse=True)
def shared_servers(shared_lab: Lab) -> None:
    global stack, postgres, broker, worker
    stack = shared_lab
    postgres, broker = Postgres(stack), Broker(stack)
    worker = Worker(broker)
