"""Runs the three clients, and writes one description of a login as the settings of each."""

import dataclasses
import json
import os
import select
import subprocess
import sys

from proofs.groups import clients
from proofs.security.journeys.issuer import SECRET
from proofs.security.support import jaas, write_properties

HERE = os.path.dirname(os.path.abspath(__file__))
OAUTH = "org.apache.kafka.common.security.oauthbearer"


@dataclasses.dataclass
class Login:
    """How a client connects. `authority` switches TLS on. With OAUTHBEARER, `scope` chooses the issuer's token."""

    bootstrap: str
    authority: object = None
    certificate: object = None
    mechanism: str = ""
    user: str = ""
    password: str = SECRET
    is_token: bool = False
    token_url: str = ""
    scope: str = "usual"

    def protocol(self):
        return ("SASL_" if self.mechanism else "") + ("SSL" if self.authority else "PLAINTEXT")

    def but(self, **changes):
        return dataclasses.replace(self, **changes)


def for_java(login):
    settings = {"bootstrap.servers": login.bootstrap, "security.protocol": login.protocol()}
    if login.authority:
        settings.update(login.certificate.stores() if login.certificate else login.authority.trust())
    if login.mechanism == "OAUTHBEARER":
        settings["sasl.login.callback.handler.class"] = f"{OAUTH}.OAuthBearerLoginCallbackHandler"
        settings["sasl.oauthbearer.token.endpoint.url"] = login.token_url
        settings["sasl.login.refresh.window.factor"] = 0.5
        options = f'clientId="{login.user}" clientSecret="{login.password}" scope="{login.scope}"'
        settings["sasl.jaas.config"] = f"{OAUTH}.OAuthBearerLoginModule required {options};"
    elif login.mechanism:
        settings["sasl.jaas.config"] = jaas(login.mechanism, login.user, login.password, **{"tokenauth": "true"} if login.is_token else {})
    return {**settings, "sasl.mechanism": login.mechanism} if login.mechanism else settings


def for_librdkafka(login):
    settings = {"bootstrap.servers": login.bootstrap, "security.protocol": login.protocol()}
    if login.authority:
        settings["ssl.ca.location"] = login.authority.certificate
    if login.certificate:
        settings.update({"ssl.key.location": login.certificate.key, "ssl.certificate.location": login.certificate.certificate})
    if login.mechanism == "OAUTHBEARER":
        oauth = {"method": "oidc", "client.id": login.user, "client.secret": login.password, "scope": login.scope, "token.endpoint.url": login.token_url}
        settings.update({f"sasl.oauthbearer.{key}": value for key, value in oauth.items()})
    elif login.mechanism:
        settings.update({"sasl.username": login.user, "sasl.password": login.password})
    return {**settings, "sasl.mechanism": login.mechanism} if login.mechanism else settings


def for_kafkajs(login):
    def text(path):
        with open(path, encoding="ascii") as file:
            return file.read()

    settings = {"brokers": login.bootstrap.split(",")}
    if login.authority:
        settings["ssl"] = {"ca": [text(login.authority.certificate)]}
    if login.certificate:
        settings["ssl"].update(key=text(login.certificate.key), cert=text(login.certificate.certificate))
    if login.mechanism:
        settings["sasl"] = {"mechanism": login.mechanism.lower(), "username": login.user, "password": login.password}
    if login.mechanism == "OAUTHBEARER":
        settings["oauth"] = {"url": login.token_url, "id": login.user, "secret": login.password, "scope": login.scope}
    return settings


class Refused(Exception):
    """A client has reported an error."""


class Client:
    """One process of `family`: java, librdkafka or kafkajs. Java accepts only the token endpoint `token_url`."""

    def __init__(self, family, directory, token_url):
        self.family, self.path = family, os.path.join(directory, f"{family}.settings")
        if family == "java":
            command, env = clients.java(os.path.join(HERE, "Journeys.java")), {}
            command.insert(1, f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={token_url}")
        elif family == "librdkafka":
            command, env = [sys.executable, os.path.join(HERE, "client.py")], {}
        else:
            command, env = ["node", os.path.join(HERE, "client.js")], clients.kafkajs_member()[1]
        with open(os.path.join(directory, f"{family}.log"), "ab") as log:
            self.process = subprocess.Popen(command, env={**os.environ, **env}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True)

    def send(self, verb, login, *words):
        if self.family == "java":
            write_properties(self.path, for_java(login))
        else:
            with open(self.path, "w", encoding="utf-8") as file:
                json.dump(for_librdkafka(login) if self.family == "librdkafka" else for_kafkajs(login), file)
        print(verb, self.path, *words, sep="\t", file=self.process.stdin, flush=True)

    def answer(self):
        if not select.select([self.process.stdout], [], [], 180)[0]:
            raise RuntimeError(f"{self.family} did not answer in 180 s")
        status, _, text = self.process.stdout.readline().rstrip("\n").partition(" ")
        if status != "ok":
            raise Refused(f"{self.family}: {text or 'has ended'}")
        return text

    def __call__(self, verb, login, *words):
        self.send(verb, login, *words)
        return self.answer()

    def error(self, verb, login, *words):
        """The error of a command, or an empty text."""
        try:
            self(verb, login, *words)
        except Refused as error:
            return str(error)
        return ""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
