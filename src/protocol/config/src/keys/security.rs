//! The table of Kafka 4.4.0's broker keys for TLS, SASL, tokens and ACLs.

use crate::key::Check::{Any, AtLeast, Between, Items, OneOf, OneOfAnyCase};
use crate::key::Default::{Null, Text};
use crate::key::{Key, Kind, key};

/// The keys with type, default and check, in order of names.
pub(super) static KEYS: &[Key] = &[
    key("authorizer.class.name", Kind::Text, Text(""), Any).supported(
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer switches ACLs on. Other classes \
         are refused.",
    ),
    key(
        "connection.failed.authentication.delay.ms",
        Kind::Int,
        Text("100"),
        AtLeast(0),
    )
    .supported("How long the answer to a failed login is delayed, in milliseconds."),
    key("connections.max.reauth.ms", Kind::Long, Text("0"), Any).supported(
        "The longest SASL session, in milliseconds; a client must log in again before it ends \
         (KIP-368). 0 means no limit.",
    ),
    key(
        "delegation.token.expiry.check.interval.ms",
        Kind::Long,
        Text("3600000"),
        AtLeast(1),
    )
    .supported("How often expired delegation tokens are removed, in milliseconds."),
    key(
        "delegation.token.expiry.time.ms",
        Kind::Long,
        Text("86400000"),
        AtLeast(1),
    )
    .supported("How long a delegation token is valid without renewal, in milliseconds."),
    key(
        "delegation.token.max.lifetime.ms",
        Kind::Long,
        Text("604800000"),
        AtLeast(1),
    )
    .supported("How long a delegation token can be renewed, in milliseconds."),
    key("delegation.token.secret.key", Kind::Password, Null, Any).supported(
        "The secret from which delegation tokens are derived, the same on all nodes. If not set, \
         tokens are disabled.",
    ),
    key(
        "principal.builder.class",
        Kind::Class,
        Text("org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"),
        Any,
    ),
    key("sasl.client.callback.handler.class", Kind::Class, Null, Any),
    key("sasl.enabled.mechanisms", Kind::List, Text("GSSAPI"), Items).supported(
        "The mechanisms of SASL listeners: some of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and \
         OAUTHBEARER. GSSAPI is not supported.",
    ),
    key("sasl.jaas.config", Kind::Password, Null, Any).supported(
        "The JAAS entry of one mechanism. It needs the prefix `listener.name.NAME.MECHANISM.`.",
    ),
    key(
        "sasl.kerberos.kinit.cmd",
        Kind::Text,
        Text("/usr/bin/kinit"),
        Any,
    ),
    key(
        "sasl.kerberos.min.time.before.relogin",
        Kind::Long,
        Text("60000"),
        Any,
    ),
    key(
        "sasl.kerberos.principal.to.local.rules",
        Kind::List,
        Text("DEFAULT"),
        Items,
    ),
    key("sasl.kerberos.service.name", Kind::Text, Null, Any),
    key(
        "sasl.kerberos.ticket.renew.jitter",
        Kind::Double,
        Text("0.05"),
        Any,
    ),
    key(
        "sasl.kerberos.ticket.renew.window.factor",
        Kind::Double,
        Text("0.8"),
        Any,
    ),
    key("sasl.login.callback.handler.class", Kind::Class, Null, Any)
        .supported("Only Kafka's OAuthBearerLoginCallbackHandler is accepted."),
    key("sasl.login.class", Kind::Class, Null, Any),
    key("sasl.login.connect.timeout.ms", Kind::Int, Null, Any)
        .supported("How long a connection to the identity provider may take, in milliseconds."),
    key("sasl.login.read.timeout.ms", Kind::Int, Null, Any)
        .supported("How long an answer of the identity provider may take, in milliseconds."),
    key(
        "sasl.login.refresh.buffer.seconds",
        Kind::Short,
        Text("300"),
        Any,
    ),
    key(
        "sasl.login.refresh.min.period.seconds",
        Kind::Short,
        Text("60"),
        Any,
    ),
    key(
        "sasl.login.refresh.window.factor",
        Kind::Double,
        Text("0.8"),
        Any,
    ),
    key(
        "sasl.login.refresh.window.jitter",
        Kind::Double,
        Text("0.05"),
        Any,
    ),
    key(
        "sasl.login.retry.backoff.max.ms",
        Kind::Long,
        Text("10000"),
        Any,
    ),
    key("sasl.login.retry.backoff.ms", Kind::Long, Text("100"), Any),
    key(
        "sasl.mechanism.controller.protocol",
        Kind::Text,
        Text("GSSAPI"),
        Any,
    )
    .supported(
        "The mechanism with which this node logs in to controllers. If not set, the first that is \
         enabled.",
    ),
    key(
        "sasl.mechanism.inter.broker.protocol",
        Kind::Text,
        Text("GSSAPI"),
        Any,
    )
    .supported(
        "The mechanism with which this broker logs in to other brokers. If not set, the first that \
         is enabled.",
    ),
    key(
        "sasl.oauthbearer.allow.unverified.audience",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .supported("Whether tokens are accepted without sasl.oauthbearer.expected.audience."),
    key(
        "sasl.oauthbearer.allow.unverified.issuer",
        Kind::Boolean,
        Text("false"),
        Any,
    )
    .supported("Whether tokens are accepted without sasl.oauthbearer.expected.issuer."),
    key(
        "sasl.oauthbearer.assertion.algorithm",
        Kind::Text,
        Text("RS256"),
        OneOfAnyCase(&["ES256", "RS256"]),
    ),
    key(
        "sasl.oauthbearer.assertion.claim.aud",
        Kind::Text,
        Null,
        Any,
    ),
    key(
        "sasl.oauthbearer.assertion.claim.exp.seconds",
        Kind::Int,
        Text("300"),
        Between(0, 86_400),
    ),
    key(
        "sasl.oauthbearer.assertion.claim.iss",
        Kind::Text,
        Null,
        Any,
    ),
    key(
        "sasl.oauthbearer.assertion.claim.jti.include",
        Kind::Boolean,
        Text("false"),
        Any,
    ),
    key(
        "sasl.oauthbearer.assertion.claim.nbf.seconds",
        Kind::Int,
        Text("60"),
        Between(0, 3600),
    ),
    key(
        "sasl.oauthbearer.assertion.claim.sub",
        Kind::Text,
        Null,
        Any,
    ),
    key("sasl.oauthbearer.assertion.file", Kind::Text, Null, Any),
    key(
        "sasl.oauthbearer.assertion.private.key.file",
        Kind::Text,
        Null,
        Any,
    ),
    key(
        "sasl.oauthbearer.assertion.private.key.passphrase",
        Kind::Password,
        Null,
        Any,
    ),
    key(
        "sasl.oauthbearer.assertion.template.file",
        Kind::Text,
        Null,
        Any,
    ),
    key(
        "sasl.oauthbearer.client.credentials.client.id",
        Kind::Text,
        Null,
        Any,
    )
    .supported("The client id with which this node asks for a token."),
    key(
        "sasl.oauthbearer.client.credentials.client.secret",
        Kind::Password,
        Null,
        Any,
    )
    .supported("The secret with which this node asks for a token."),
    key(
        "sasl.oauthbearer.clock.skew.seconds",
        Kind::Int,
        Text("30"),
        Any,
    )
    .supported("How far the clocks of this node and of the identity provider may differ."),
    key(
        "sasl.oauthbearer.expected.audience",
        Kind::List,
        Text(""),
        Items,
    )
    .supported("A token must be meant for one of these audiences."),
    key("sasl.oauthbearer.expected.issuer", Kind::Text, Null, Any)
        .supported("A token must have this issuer."),
    key(
        "sasl.oauthbearer.jwks.endpoint.refresh.ms",
        Kind::Long,
        Text("3600000"),
        Any,
    )
    .supported("How often the key set is read again, in milliseconds."),
    key(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
        Kind::Long,
        Text("10000"),
        Any,
    )
    .supported("The longest pause between attempts to read the key set, in milliseconds."),
    key(
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
        Kind::Long,
        Text("100"),
        Any,
    )
    .supported("The first pause between attempts to read the key set, in milliseconds."),
    key("sasl.oauthbearer.jwks.endpoint.url", Kind::Text, Null, Any)
        .supported("The file or URL with the keys that sign tokens."),
    key(
        "sasl.oauthbearer.jwt.retriever.class",
        Kind::Class,
        Text("org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever"),
        Any,
    ),
    key(
        "sasl.oauthbearer.jwt.validator.class",
        Kind::Class,
        Text("org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator"),
        Any,
    ),
    key("sasl.oauthbearer.scope", Kind::Text, Null, Any)
        .supported("The scope for which this node asks a token."),
    key(
        "sasl.oauthbearer.scope.claim.name",
        Kind::Text,
        Text("scope"),
        Any,
    ),
    key(
        "sasl.oauthbearer.sub.claim.name",
        Kind::Text,
        Text("sub"),
        Any,
    )
    .supported("The claim of a token that names the user."),
    key("sasl.oauthbearer.token.endpoint.url", Kind::Text, Null, Any)
        .supported("The file or URL from which this node gets its own token."),
    key("sasl.server.callback.handler.class", Kind::Class, Null, Any)
        .supported("Only Kafka's OAuthBearerValidatorCallbackHandler is accepted."),
    key(
        "sasl.server.max.receive.size",
        Kind::Int,
        Text("524288"),
        Any,
    )
    .supported("The largest request before a login, in bytes."),
    key(
        "security.inter.broker.protocol",
        Kind::Text,
        Text("PLAINTEXT"),
        OneOf(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]),
    )
    .supported(
        "Names the listener that brokers use among themselves, if inter.broker.listener.name is \
         not set.",
    ),
    key("security.providers", Kind::Text, Null, Any),
    key("ssl.allow.dn.changes", Kind::Boolean, Text("false"), Any).supported(
        "Whether a key store that replaces another while the node runs may have another \
         distinguished name.",
    ),
    key("ssl.allow.san.changes", Kind::Boolean, Text("false"), Any).supported(
        "Whether a key store that replaces another while the node runs may lack some of its host \
         names.",
    ),
    key("ssl.cipher.suites", Kind::List, Text(""), Items).supported(
        "The cipher suites, by their standard names. If empty, all with ECDHE and AES-GCM or \
         ChaCha20.",
    ),
    key(
        "ssl.client.auth",
        Kind::Text,
        Text("none"),
        OneOf(&["required", "requested", "none"]),
    )
    .supported(
        "Whether clients must show a certificate: required, requested or none. For a SASL_SSL \
         listener it counts only with the prefix `listener.name.NAME.`.",
    ),
    key(
        "ssl.enabled.protocols",
        Kind::List,
        Text("TLSv1.2,TLSv1.3"),
        Items,
    )
    .supported("The versions of TLS: TLSv1.2, TLSv1.3 or both."),
    key(
        "ssl.endpoint.identification.algorithm",
        Kind::Text,
        Text("https"),
        Any,
    )
    .supported(
        "With https, this node checks that the certificate of another node has its host name. \
         Empty switches the check off.",
    ),
    key("ssl.engine.factory.class", Kind::Class, Null, Any),
    key("ssl.key.password", Kind::Password, Null, Any)
        .supported("The password of the private key, if it is not that of the key store."),
    key("ssl.keymanager.algorithm", Kind::Text, Text("SunX509"), Any),
    key("ssl.keystore.certificate.chain", Kind::Password, Null, Any)
        .supported("The certificates of ssl.keystore.key in PEM."),
    key("ssl.keystore.key", Kind::Password, Null, Any)
        .supported("The private key in PEM, instead of ssl.keystore.location."),
    key("ssl.keystore.location", Kind::Text, Null, Any).supported(
        "The PEM, PKCS12 or JKS file with the private key and its certificates. A changed file is \
         read again.",
    ),
    key("ssl.keystore.password", Kind::Password, Null, Any)
        .supported("The password of a PKCS12 or JKS key store."),
    key("ssl.keystore.type", Kind::Text, Text("JKS"), Any)
        .supported("Any value is accepted: the content of the key store decides."),
    key(
        "ssl.principal.mapping.rules",
        Kind::Text,
        Text("DEFAULT"),
        Any,
    )
    .supported(
        "The rules that turn the distinguished name of a client's certificate into a user name.",
    ),
    key("ssl.protocol", Kind::Text, Text("TLSv1.3"), Any),
    key("ssl.provider", Kind::Text, Null, Any),
    key("ssl.secure.random.implementation", Kind::Text, Null, Any),
    key("ssl.trustmanager.algorithm", Kind::Text, Text("PKIX"), Any),
    key("ssl.truststore.certificates", Kind::Password, Null, Any)
        .supported("The trusted certificates in PEM, instead of ssl.truststore.location."),
    key("ssl.truststore.location", Kind::Text, Null, Any).supported(
        "The PEM, PKCS12 or JKS file with the trusted certificates. If not set, those of the \
         system are trusted.",
    ),
    key("ssl.truststore.password", Kind::Password, Null, Any)
        .supported("The password of a PKCS12 or JKS trust store."),
    key("ssl.truststore.type", Kind::Text, Text("JKS"), Any)
        .supported("Any value is accepted: the content of the trust store decides."),
];
