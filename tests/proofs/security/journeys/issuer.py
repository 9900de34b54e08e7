"""A small identity provider on the loopback address: a key set and a token endpoint. openssl signs the tokens."""

import base64
import http.server
import json
import os
import ssl
import subprocess
import threading
import time
import urllib.parse

ISSUER, AUDIENCE = "https://issuer.test", "kafka"
SECRET = "secret-of-the-client"
# the length of a coordinate, and the curve
CURVES = {"ES256": (32, "P-256"), "ES384": (48, "P-384")}


def openssl(*arguments, data=b""):
    return subprocess.run(["openssl", *arguments], input=data, capture_output=True, check=True).stdout


def encoded(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Key:
    """A new key for `algorithm`, which is one of RS256 to RS512, PS256 to PS512, ES256 and ES384."""

    def __init__(self, folder, name, algorithm):
        self.name, self.algorithm, self.path = name, algorithm, os.path.join(folder, f"issuer-{name}.pem")
        if algorithm in CURVES:
            size, curve = CURVES[algorithm]
            openssl("genpkey", "-algorithm", "EC", "-pkeyopt", f"ec_paramgen_curve:{curve}", "-out", self.path)
            point = openssl("pkey", "-in", self.path, "-pubout", "-outform", "DER")[-2 * size :]
            self.public = {"kty": "EC", "kid": name, "crv": curve, "x": encoded(point[:size]), "y": encoded(point[size:])}
        else:
            openssl("genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048", "-out", self.path)
            modulus = openssl("rsa", "-in", self.path, "-noout", "-modulus").decode().strip().split("=")[1]
            self.public = {"kty": "RSA", "kid": name, "n": encoded(bytes.fromhex(modulus)), "e": "AQAB"}

    def sign(self, claims, algorithm=None):
        algorithm = algorithm or self.algorithm
        signed = ".".join(encoded(json.dumps(part).encode()) for part in ({"alg": algorithm, "kid": self.name}, claims))
        pss = ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"] if algorithm.startswith("PS") else []
        signature = openssl("dgst", f"-sha{algorithm[2:]}", *pss, "-sign", self.path, data=signed.encode())
        if algorithm in CURVES:
            # DER's sequence of two integers becomes the two integers at full length
            first, second = signature[4 : 4 + signature[3]], signature[6 + signature[3] :]
            signature = b"".join(int.from_bytes(number, "big").to_bytes(CURVES[algorithm][0], "big") for number in (first, second))
        return f"{signed}.{encoded(signature)}"


class Issuer:
    """Every client id is a user. The scope of a request chooses the token: `expired`, `foreign` or `seconds-N`.

    `certificate` is the path of a PEM chain and that of its key; with it, the issuer speaks https.
    """

    def __init__(self, folder, certificate=None):
        self.folder, self.keys, self.key_requests, self.issued = folder, [], 0, []
        self.rotate("RS256")
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.issuer = self
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.url = f"{'https' if certificate else 'http'}://localhost:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def rotate(self, algorithm):
        """Signs with a new key from now on. The old ones stay published."""
        self.keys.append(Key(self.folder, f"key-{len(self.keys)}", algorithm))

    def token(self, user, scope=""):
        now = int(time.time())
        claims = {"iss": ISSUER, "aud": AUDIENCE, "sub": user, "iat": now, "exp": now + 3600}
        if scope == "expired":
            claims.update(iat=now - 7200, exp=now - 3600)
        elif scope == "foreign":
            claims.update(aud="another-service")
        elif scope.startswith("seconds-"):
            claims.update(exp=now + int(scope.removeprefix("seconds-")))
        self.issued.append(self.keys[-1].sign(claims))
        return self.issued[-1], claims["exp"] - claims["iat"]


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self, status, value):
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.server.issuer.key_requests += 1
        self.answer(200, {"keys": [key.public for key in self.server.issuer.keys]})

    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        user, _, secret = base64.b64decode(self.headers.get("Authorization", "").removeprefix("Basic ")).decode().partition(":")
        if secret != SECRET or form.get("grant_type") != "client_credentials":
            self.answer(401, {"error": "invalid_client"})
            return
        token, seconds = self.server.issuer.token(user, form.get("scope", ""))
        self.answer(200, {"access_token": token, "token_type": "Bearer", "expires_in": seconds})

    def log_message(self, *_):
        pass
