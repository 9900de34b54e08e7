"""Java's client, librdkafka and kafkajs over TLS, mutual TLS, PLAIN, SCRAM, delegation tokens and OAUTHBEARER.

The same checks pass on Apache Kafka, except the parts `command_line`, `rotation` and `cluster`, which are skipped there.

Each client is one process in journeys/. It reads lines of a verb, a settings file and arguments, separated by tabs,
and answers `ok RESULT` or `error TEXT`.
  login                connects and returns the cluster id
  journey NAME COUNT   produces numbers to NAME-in, consumes them in the group NAME, aborts one transaction, and in a
                       second one copies them to NAME-out and commits the offset
  load NAME SECONDS    produces numbers to NAME-in for that long, and returns how many
ACLs allow each NAME to one principal only, so a journey also shows which principal the server saw.
"""

import os
import shutil
import time

import pytest
from harness.servers import SMALL, Servers

from proofs.security.journeys.drivers import OAUTH, Client, Login, for_java
from proofs.security.journeys.issuer import AUDIENCE, ISSUER, SECRET, Issuer
from proofs.security.support import AUTHORIZER, CLUSTER_ID, QUICK_JVM, Authority, jaas, plain, run, tool, until, write_properties

pytestmark = pytest.mark.section("sasl", "security")

RECORDS = 20
SESSION_SECONDS, LOAD_SECONDS = 5, 16
SCRAM = ["SCRAM-SHA-256", "SCRAM-SHA-512"]
# every password ends with this, so that one search of the logs finds them all
MARK = "-s3cret"
LISTENERS = {"INSIDE": "SASL_PLAINTEXT", "TLS": "SSL", "MUTUAL": "SSL", "SASL": "SASL_SSL", "SHORT": "SASL_SSL", "CONTROLLER": "SASL_PLAINTEXT"}


def check(what, found, expected):
    assert found == expected, f"{what}: found {found!r}, expected {expected!r}"


def refused(what, error, expected):
    assert expected in error, f"{what}: expected an error with {expected!r}, found {error or 'success'!r}"
    print(f"ok {what}: {error[:200]}", flush=True)


def validation(listener, url, options=""):
    prefix = f"listener.name.{listener}.oauthbearer.sasl"
    return {
        f"{prefix}.jaas.config": f"{OAUTH}.OAuthBearerLoginModule required {options};",
        f"{prefix}.server.callback.handler.class": f"{OAUTH}.OAuthBearerValidatorCallbackHandler",
        "sasl.oauthbearer.jwks.endpoint.url": url,
        "sasl.oauthbearer.expected.issuer": ISSUER,
        "sasl.oauthbearer.expected.audience": AUDIENCE,
    }


class World:
    """One node with a listener for each way to connect, an issuer, and the clients."""

    def __init__(self, stack, server, directory):
        self.server, self.directory, self.authority = server, directory, Authority(directory)
        self.issuer, self.key = Issuer(directory), self.authority.issue("broker")
        self.token_url, keys = f"{self.issuer.url}/token", f"{self.issuer.url}/keys"
        settings = {
            **AUTHORIZER,
            **self.key.stores(),
            **plain("inside", admin=f"admin{MARK}"),
            **plain("controller", admin=f"admin{MARK}"),
            **plain("sasl", pat=f"pat{MARK}"),
            **validation("sasl", keys),
            "super.users": "User:admin",
            "sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.mechanism.controller.protocol": "PLAIN",
            "delegation.token.secret.key": f"key{MARK}",
            "delegation.token.expiry.check.interval.ms": 1000,
            "listener.name.mutual.ssl.client.auth": "required",
            "listener.name.sasl.sasl.enabled.mechanisms": ",".join(["PLAIN", *SCRAM, "OAUTHBEARER"]),
            "listener.name.short.sasl.enabled.mechanisms": SCRAM[0],
            "listener.name.short.scram-sha-256.connections.max.reauth.ms": SESSION_SECONDS * 1000,
        }
        for prefix in ["sasl.scram-sha-256", "sasl.scram-sha-512", "short.scram-sha-256"]:
            settings[f"listener.name.{prefix}.sasl.jaas.config"] = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
        users = [f"{mechanism}=[name={user},password={user}{MARK}]" for mechanism in SCRAM for user in ("sam", "rene")]
        env = {"JAVA_TOOL_OPTIONS": f"{QUICK_JVM['JAVA_TOOL_OPTIONS']} -Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={keys}"}
        self.cluster = stack.enter_context(Servers(server, directory, LISTENERS, settings, scram=users, env=env, defaults=SMALL))
        self.clients = [stack.enter_context(Client(family, directory, self.token_url)) for family in ("java", "librdkafka", "kafkajs")]
        self.java = self.clients[0]
        self.admin = Login(self.cluster.bootstrap("INSIDE"), mechanism="PLAIN", user="admin", password=f"admin{MARK}")
        self.secrets = [MARK, SECRET]

    def login(self, mechanism, user, listener="SASL"):
        password = SECRET if mechanism == "OAUTHBEARER" else f"{user}{MARK}"
        return Login(self.cluster.bootstrap(listener), self.authority, None, mechanism, user, password, token_url=self.token_url)

    def journey(self, client, name, login, principal, admin=None):
        name, admin = f"{client.family}-{name.lower()}", admin or self.admin
        self.java("prepare", admin, name, principal)
        client("journey", login, name, RECORDS)
        until("the committed copies", lambda: self.java("read", admin, f"{name}-out") == str(RECORDS))
        until("the committed offset", lambda: self.java("committed", admin, name) == str(RECORDS))
        print(f"ok {name}: produced, consumed in a group, aborted and committed as {principal}", flush=True)

    def tool(self, name, *arguments):
        settings = write_properties(os.path.join(self.directory, "tool.properties"), for_java(self.admin))
        return tool(name, "--bootstrap-server", self.admin.bootstrap, "--command-config", settings, *arguments)


def journeys(world):
    certificate = world.authority.issue("mia", "/O=Test/CN=mia")
    ways = [
        ("tls", Login(world.cluster.bootstrap("TLS"), world.authority), "User:ANONYMOUS"),
        ("mutual", Login(world.cluster.bootstrap("MUTUAL"), world.authority, certificate), "User:CN=mia,O=Test"),
    ]
    for mechanism, user in [("PLAIN", "pat"), (SCRAM[0], "sam"), (SCRAM[1], "sam"), ("OAUTHBEARER", "olga")]:
        ways.append((mechanism, world.login(mechanism, user), f"User:{user}"))
    for client in world.clients:
        for way in ways:
            world.journey(client, *way)
    refused("the topic of another principal", world.java.error("read", world.login("PLAIN", "pat"), "java-tls-out"), "AuthorizationException")


def refusals(world):
    general = "Authentication failed during authentication due to invalid credentials with SASL mechanism"
    for client in world.clients:
        for mechanism, user, expected in [("PLAIN", "pat", "Invalid username or password"), *[(one, "sam", f"{general} {one}") for one in SCRAM]]:
            login = world.login(mechanism, user)
            refused(f"{mechanism}, wrong password", client.error("login", login.but(password=f"wrong{MARK}")), expected)
            refused(f"{mechanism}, unknown user", client.error("login", login.but(user="unknown")), expected)
        check(f"{client.family} with a valid token", client("login", world.login("OAUTHBEARER", "olga")), CLUSTER_ID)
        # librdkafka does not send an expired token
        for scope in ["foreign"] if client.family == "librdkafka" else ["expired", "foreign"]:
            # kafkajs does not report the server's error
            expected = "kafkajs: " if client.family == "kafkajs" else '{"status":"invalid_token"}'
            refused(f"{scope} token", client.error("login", world.login("OAUTHBEARER", "olga").but(scope=scope)), expected)
    refused("a mechanism that is not enabled", world.java.error("login", world.login("PLAIN", "pat", "SHORT")), "UnsupportedSaslMechanismException")


def users(world):
    """Users that kafka-configs adds, describes and deletes. The name needs SCRAM's escapes."""
    user, password = "a=b,c", f"first{MARK}"
    entity = ["--entity-type", "users", "--entity-name", user]
    # one request cannot change a user twice
    for credential in [f"SCRAM-SHA-512=[password={password}]", f"SCRAM-SHA-256=[iterations=8192,password={password}]"]:
        world.tool("kafka-configs", "--alter", *entity, "--add-config", credential)
    logins = [world.login(mechanism, user).but(password=password) for mechanism in SCRAM]
    until("the new user", lambda: not world.java.error("login", logins[0]))
    for client in world.clients:
        check(f"{client.family} as a new user", [client("login", login) for login in logins], [CLUSTER_ID] * 2)
    described = world.tool("kafka-configs", "--describe", *entity)
    check("described credentials", "SCRAM-SHA-256=iterations=8192" in described and "SCRAM-SHA-512=iterations=4096" in described, True)
    world.tool("kafka-configs", "--alter", *entity, "--delete-config", SCRAM[0])
    refused("a deleted credential", until("the deletion", lambda: world.java.error("login", logins[0])), "SaslAuthenticationException")
    check("the other credential", world.java("login", logins[1]), CLUSTER_ID)
    print("ok kafka-configs added, described and deleted credentials", flush=True)


def tokens(world):
    java, sam, rene, pat = world.java, world.login(SCRAM[0], "sam"), world.login(SCRAM[0], "rene"), world.login("PLAIN", "pat")
    created = java("create-token", sam, "User:rene")
    name, secret, owner, expires = created.split()
    world.secrets.append(secret)
    check("the owner", owner, "User:sam")
    logins = [world.login(mechanism, name).but(password=secret, is_token=True) for mechanism in SCRAM]
    until("the token", lambda: not java.error("login", logins[0]))
    world.journey(java, "delegated", logins[1], "User:sam")
    check("the principals that see the token", [java("tokens", login) for login in (sam, rene, pat, world.admin)], [created, created, "", created])
    refused("a token without tokenauth", java.error("login", logins[0].but(is_token=False)), "SaslAuthenticationException")
    refused("a token from a token", java.error("create-token", logins[0], "User:rene"), "UnsupportedByAuthenticationException")
    refused("a token without a login", java.error("tokens", Login(world.cluster.bootstrap("TLS"), world.authority)), "UnsupportedByAuthenticationException")
    refused("a token for another owner", java.error("create-token", pat, "User:pat", "User:sam"), "DelegationTokenAuthorizationException")
    refused("a renewal by a stranger", java.error("renew-token", pat, secret, 60000), "DelegationTokenOwnerMismatchException")
    renewed = java("renew-token", rene, secret, -1)
    check("the renewal is later", int(renewed) > int(expires), True)
    until("the renewal", lambda: java("tokens", sam).endswith(renewed))
    check("kafka-delegation-tokens lists it", name in world.tool("kafka-delegation-tokens", "--describe", "--owner-principal", "User:sam"), True)
    java("expire-token", sam, secret)
    refused("a token that was expired", until("the expiry", lambda: java.error("login", logins[0])), "SaslAuthenticationException")
    refused("its renewal", java.error("renew-token", rene, secret, -1), "DelegationTokenNotFoundException")

    name, secret, owner, _ = java("create-token", world.admin, "User:rene", "User:pat").split()
    check("the owner of a token from a super user", owner, "User:pat")
    login = logins[0].but(user=name, password=secret)
    until("the second token", lambda: not java.error("login", login))
    java("renew-token", rene, secret, 1000)
    refused("a token that ran out", until("its end", lambda: java.error("login", login)), "SaslAuthenticationException")


def reauthentication(world):
    """Sessions end several times while all clients produce: by the listener's limit, and with the token."""
    short = world.login("OAUTHBEARER", "olga").but(scope=f"seconds-{2 * SESSION_SECONDS}")
    for way, login in [("limit", world.login(SCRAM[0], "sam", "SHORT")), ("expiry", short)]:
        for client in world.clients:
            world.java("prepare", world.admin, f"{client.family}-{way}", f"User:{login.user}")
        for client in world.clients:
            client.send("load", login, f"{client.family}-{way}", LOAD_SECONDS)
        for client, answer in [(client, client.answer()) for client in world.clients]:
            sent, *counts = answer.split()
            check(f"the records of {client.family}", world.java("read", world.admin, f"{client.family}-{way}-in"), sent)
            if counts:
                check("Java has re-authenticated", int(counts[0]) > 0, True)
            metrics = " ({} re-authentications, {} closed connections)".format(*counts) if counts else ""
            print(f"ok {client.family}, sessions ended by {way}: {sent} records, each once and in order{metrics}", flush=True)


def rotation(world):
    """Milena loads the keys before it refuses a token with an unknown key. Kafka refuses that login."""
    for algorithm in ["ES256", "PS256"]:
        before = world.issuer.key_requests
        world.issuer.rotate(algorithm)
        check(f"the first token of a new {algorithm} key", world.java("login", world.login("OAUTHBEARER", f"new-{algorithm}")), CLUSTER_ID)
        check("loads of the key set", world.issuer.key_requests - before, 1)
        # longer than the pause between such loads
        time.sleep(11)
    print("ok new keys of the issuer work at once", flush=True)


def cluster(world):
    """Three nodes: SCRAM between brokers from a JAAS file, OAUTHBEARER over https between controllers."""
    issuer = Issuer(world.directory, (world.key.certificate, world.key.key))
    path = os.path.join(world.directory, "jaas.conf")
    with open(path, "w", encoding="ascii") as file:
        file.write(f"// for all listeners\nKafkaServer {{\n  {jaas(SCRAM[1], 'admin', f'admin{MARK}')}\n}};\n")
    options = f'clientId=admin clientSecret="{SECRET}" ssl.truststore.type=PEM ssl.truststore.location="{world.authority.certificate}"'
    settings = {
        **AUTHORIZER,
        **world.key.stores(),
        **validation("controller", f"{issuer.url}/keys", options),
        "super.users": "User:admin",
        "sasl.enabled.mechanisms": SCRAM[1],
        "sasl.mechanism.inter.broker.protocol": SCRAM[1],
        "sasl.mechanism.controller.protocol": "OAUTHBEARER",
        "listener.name.controller.sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.token.endpoint.url": f"{issuer.url}/token",
    }
    scram = [f"{SCRAM[1]}=[name={user},password={user}{MARK}]" for user in ("admin", "sam")]
    env = {"KAFKA_OPTS": f"-Xmx1g -Djava.security.auth.login.config={path}"}
    nodes = Servers(world.server, world.directory, {"INSIDE": "SASL_SSL", "CONTROLLER": "SASL_SSL"}, settings, 3, scram, env, defaults=SMALL)
    # Kafka's formatter writes the users for all nodes; the other parts use those of Milena's
    for node in nodes.ports:
        shutil.rmtree(f"{nodes.directory}/{node}")
        tool("kafka-storage", "format", f"--cluster-id={CLUSTER_ID}", "--config", nodes.file(node), *[f"--add-scram={one}" for one in scram])
    with nodes:
        admin, sam = (Login(nodes.bootstrap("INSIDE"), world.authority, None, SCRAM[1], user, f"{user}{MARK}") for user in ("admin", "sam"))
        world.journey(world.java, "cluster", sam, "User:sam", admin)
        for node in nodes.ports:
            no_secrets(nodes.log(node), world.secrets + issuer.issued)


def command_line(world):
    """Milena's own client with a token endpoint, a token file, a delegation token and a wrong client secret."""

    def topics(settings):
        path = write_properties(os.path.join(world.directory, "client.properties"), settings)
        return run(world.server, "topic", "list", "--bootstrap-server", settings["bootstrap.servers"], "--command-config", path, check=False)

    world.java("prepare", world.admin, "own", "User:olga")
    olga = world.login("OAUTHBEARER", "olga")
    token = os.path.join(world.directory, "token")
    with open(token, "w", encoding="ascii") as file:
        print(world.issuer.token("olga")[0], file=file)
    name, secret, *_ = world.java("create-token", olga, "User:olga").split()
    delegated = world.login(SCRAM[0], name).but(password=secret, is_token=True)
    for what, login in [("a token endpoint", olga), ("a token file", olga.but(token_url=f"file://{token}")), ("a delegation token", delegated)]:
        listed = topics(for_java(login))
        check(f"the command line with {what}: {listed}", "own-in" in listed, True)
    refused("the command line with a wrong secret", topics(for_java(olga.but(password=f"wrong{MARK}"))).strip(), "401 Unauthorized (invalid_client)")
    refused("the command line with an expired token", topics(for_java(olga.but(scope="expired"))).strip(), "invalid_token")


def no_secrets(log, secrets):
    check("secrets in the log", [secret for secret in secrets if secret in log], [])


@pytest.fixture(scope="module")
def world(shared_lab, server):
    return World(shared_lab, server, str(shared_lab.folder))


@pytest.mark.parametrize("part", [journeys, refusals, users, tokens, reauthentication, command_line, rotation, cluster])
def test_part(world, server, part):
    if server == "kafka" and part in (command_line, rotation, cluster):
        pytest.skip("only Milena has this")
    part(world)
    no_secrets(world.cluster.log(), world.secrets + world.issuer.issued)
