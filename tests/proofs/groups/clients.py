"""The client libraries of the journeys, each from its makers' package. They are installed into target/groups."""

import functools
import json
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
ROOT = os.path.join(HERE, "..", "..", "..")
TARGET = os.path.abspath(os.path.join(os.environ.get("CARGO_TARGET_DIR", os.path.join(ROOT, "target")), "groups"))
MEMBERS = os.path.join(HERE, "members")

# Java's client has the version of tests/harness/peer-kafka/pom.xml, and librdkafka that of tests/tutorial/requirements.txt
VERSIONS = {
    "kafkajs": "2.2.4",  # npm
    "github.com/twmb/franz-go": "v1.22.2",  # Go module
    "confluent-kafka-rust": "1.0.0",  # the crate confluent-kafka
}


def run(*command, cwd=None, env=None):
    done = subprocess.run(command, cwd=cwd, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{' '.join(command)}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout.strip()


def once(name, install):
    """The folder of `name`, which `install` fills the first time."""
    folder = os.path.join(TARGET, name.replace("/", "-"))
    complete = os.path.join(folder, ".complete")
    if not os.path.exists(complete):
        print(f"installing {name}", flush=True)
        os.makedirs(folder, exist_ok=True)
        install(folder)
        with open(complete, "w", encoding="ascii"):
            pass
    return folder


def newest(source, built, build):
    """Builds `built` again if `source` has changed since."""
    if not os.path.exists(built) or os.path.getmtime(built) < os.path.getmtime(source):
        build()
    return built


def package(name):
    return f"{name}-{VERSIONS[name]}"


def java(source, level="warn", streams=False):
    """The command of a Java program that uses Apache Kafka's jars. Log lines go to standard error."""
    name = os.path.basename(source).removesuffix(".java")
    jars = os.path.join(run(os.path.join(ROOT, "tests/harness/peer-kafka/fetch"), *["extras"] * streams), "*")
    classes = os.path.join(TARGET, "java")
    newest(source, os.path.join(classes, f"{name}.class"), lambda: run("javac", "-cp", jars, "-d", classes, source))
    log = os.path.join(ROOT, "tests/harness/peer-kafka/log4j2-tools.properties")
    settings = ["-Xmx128m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", f"-Dlog4j2.configurationFile={log}"]
    return ["java", *settings, f"-Dpeer.level={level}", "-cp", f"{classes}:{jars}", name]


def java_member():
    return java(os.path.join(MEMBERS, "Member.java")), {}


def librdkafka_member():
    return [sys.executable, os.path.join(MEMBERS, "member.py")], {}


def kafkajs_member():
    name = "kafkajs"
    wanted = f"{name}@{VERSIONS[name]}"
    folder = once(package(name), lambda folder: run("npm", "install", "--silent", "--no-save", "--prefix", folder, wanted))
    settings = {"NODE_PATH": os.path.join(folder, "node_modules"), "KAFKAJS_NO_PARTITIONER_WARNING": "1"}
    return ["node", os.path.join(MEMBERS, "member.js")], settings


def franz_go(source):
    """The command of a Go program that uses franz-go."""
    name = "github.com/twmb/franz-go"

    def install(folder):
        run("go", "mod", "init", "member", cwd=folder)
        run("go", "get", f"{name}@{VERSIONS[name]}", cwd=folder)

    folder = once(package(name), install)
    file = os.path.basename(source)
    built = os.path.join(folder, file.removesuffix(".go"))

    def build():
        run("cp", source, folder)
        run("go", "build", "-mod=mod", "-o", built, file, cwd=folder)

    return [newest(source, built, build)]


def franz_go_member():
    return franz_go(os.path.join(MEMBERS, "member.go")), {}


@functools.cache
def rust(kind, name, crate="milena"):
    """The command of an example or bench of a crate. A variable with its name in capitals names one that is built already."""
    if name.upper() in os.environ:
        return [os.environ[name.upper()]]
    printed = run("cargo", "build", "--release", "-p", crate, f"--{kind}", name, "--message-format=json-render-diagnostics", cwd=ROOT)
    messages = map(json.loads, printed.splitlines())
    return [message["executable"] for message in messages if message.get("executable") and message["target"]["name"] == name]


def confluent_rust_member():
    name, source = "confluent-kafka-rust", os.path.join(MEMBERS, "confluent.rs")

    def install(folder):
        with open(os.path.join(folder, "Cargo.toml"), "w", encoding="utf-8") as file:
            file.write(
                f'[workspace]\n[package]\nname = "member"\nedition = "2024"\n[[bin]]\nname = "member"\npath = "{source}"\n'
                f'[dependencies]\nconfluent-kafka = {{ version = "={VERSIONS[name]}", default-features = false }}\n'
                'tokio = { version = "1", features = ["macros", "rt-multi-thread", "signal"] }\n'
                "[profile.dev]\ndebug = false\nincremental = false\n"
            )

    folder = once(package(name), install)
    built = os.path.join(folder, "debug", "member")
    return [newest(source, built, lambda: run("cargo", "build", "--target-dir", folder, cwd=folder))], {}


def milena_member():
    return rust("example", "group_member", "milena-client"), {}


FAMILIES = {
    "java": java_member,
    "librdkafka": librdkafka_member,
    "kafkajs": kafkajs_member,
    "franz-go": franz_go_member,
    "confluent-rust": confluent_rust_member,
    "milena": milena_member,
}
