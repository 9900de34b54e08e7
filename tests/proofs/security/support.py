"""Certificates, logins and tools for secured servers."""

import contextlib
import os
import subprocess

from harness.cluster import CLUSTER_ID  # noqa: F401
from harness.java import Java
from harness.lab import Lab, free_port, write_properties  # noqa: F401
from harness.programs import milena  # noqa: F401
from harness.servers import PEER_KAFKA, QUICK_JVM
from harness.usage import cpu_seconds  # noqa: F401
from harness.waiting import until  # noqa: F401

PASSWORD = "store-secret"
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}


def run(*argv, stdin="", timeout=300, check=True, env=None):
    """Runs a program and returns its output and its errors as one text."""
    environment = {**os.environ, **(env or {})}
    done = subprocess.run(argv, input=stdin, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=timeout, env=environment, check=False)
    if check and done.returncode:
        raise RuntimeError(f"{' '.join(argv)} has failed:\n{done.stdout[-3000:]}")
    return done.stdout


def tool(name, *arguments, **options):
    """Runs one of Apache Kafka's tools."""
    return run(PEER_KAFKA, "tool", name, *arguments, env=QUICK_JVM, **options)


def java(source, *arguments, **options):
    """Runs a Java source file with Apache Kafka's jars."""
    return run(*Java().command, "-Dpeer.level=off", source, *arguments, **options)


@contextlib.contextmanager
def workspace():
    with Lab() as lab:
        yield str(lab.folder)


def jaas(mechanism, user, password, **more):
    """A JAAS entry for PLAIN or SCRAM."""
    module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
    options = " ".join(f'{key}="{value}"' for key, value in {"username": user, "password": password, **more}.items())
    return f"org.apache.kafka.common.security.{module} required {options};"


def plain(listener, **users):
    """The setting for the PLAIN users of a listener. The node itself logs in as the first."""
    entry = jaas("PLAIN", *next(iter(users.items())), **{f"user_{user}": password for user, password in users.items()})
    return {f"listener.name.{listener.lower()}.plain.sasl.jaas.config": entry}


class Authority:
    """A CA. `certificate` is its PEM file."""

    def __init__(self, directory, name="ca", algorithm=("rsa:2048",)):
        self.directory, self.algorithm = directory, algorithm
        self.key, self.certificate = f"{directory}/{name}.key", f"{directory}/{name}.crt"
        run("openssl", "req", "-x509", "-newkey", *algorithm, "-nodes", "-days", "30", "-subj", f"/CN={name}", "-keyout", self.key, "-out", self.certificate)

    def trust(self):
        """Kafka's settings for trusting this CA."""
        return {"ssl.truststore.type": "PEM", "ssl.truststore.location": self.certificate}

    def issue(self, name, subject=None, hosts="DNS:localhost,IP:127.0.0.1", days=30):
        """A key and its certificate, in files that start with `name`. Without `hosts`, OpenSSL before 3.2 writes version 1."""
        issued = Issued(self, f"{self.directory}/{name}")
        request = f"{self.directory}/{name}.csr"
        names = ["-addext", f"subjectAltName={hosts}"] if hosts else []
        run("openssl", "req", "-utf8", "-multivalue-rdn", "-newkey", *self.algorithm, "-nodes", "-subj", subject or f"/CN={name}", *names, "-keyout", issued.key, "-out", request)
        run("openssl", "x509", "-req", "-in", request, "-CA", self.certificate, "-CAkey", self.key, "-days", str(days), "-copy_extensions", "copy", "-out", issued.certificate)
        run("openssl", "pkcs12", "-export", "-in", issued.certificate, "-inkey", issued.key, "-certfile", self.certificate, "-passout", f"pass:{PASSWORD}", "-out", issued.p12)
        with open(issued.pem, "wb") as both:
            for path in issued.key, issued.certificate:
                with open(path, "rb") as part:
                    both.write(part.read())
        return issued


class Issued:
    """The files of one key: `key` and `certificate` in PEM, both together in `pem` and in `p12`."""

    def __init__(self, authority, stem):
        self.authority = authority
        self.key, self.certificate, self.pem, self.p12 = (f"{stem}.{ending}" for ending in ("key", "crt", "pem", "p12"))

    def stores(self):
        """Kafka's settings for a server or a Java client with this key."""
        return {"ssl.keystore.type": "PKCS12", "ssl.keystore.location": self.p12, "ssl.keystore.password": PASSWORD, **self.authority.trust()}
