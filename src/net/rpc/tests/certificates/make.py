#!/usr/bin/env python3
"""Writes the certificates of the TLS tests. They protect nothing. They are valid at the fixed time of the tests'
clock, which is in 2023, so they never expire. Needs the `cryptography` package."""

from datetime import datetime
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec


def issue(file, name, issuer=None):
    key, subject = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string(name)
    signer, signer_name = issuer or (key, subject)
    builder = x509.CertificateBuilder(
        signer_name, subject, key.public_key(), x509.random_serial_number(), datetime(2023, 1, 1), datetime(2033, 1, 1)
    ).add_extension(x509.BasicConstraints(ca=issuer is None, path_length=None), True)
    if issuer:
        builder = builder.add_extension(x509.SubjectAlternativeName([x509.DNSName("localhost")]), False)
    pem = serialization.Encoding.PEM
    path = Path(__file__).with_name(file)
    path.with_suffix(".crt").write_bytes(builder.sign(signer, hashes.SHA256()).public_bytes(pem))
    if issuer:
        text = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        path.with_suffix(".key").write_bytes(text)
    return key, subject


ca = issue("ca", "CN=Test CA")
issue("other-ca", "CN=Other CA")
issue("server", "CN=localhost", ca)
issue("ann", "CN=ann,O=Tests", ca)
