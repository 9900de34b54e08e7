//! PLAIN, SCRAM, delegation tokens and `--add-scram`.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use proptest::prelude::*;

use super::super::scram_client::{ScramClient, ScramLogin};
use super::super::scram_messages::{ClientFinal, ClientFirst, ServerFinal, ServerFirst, escape};
use super::super::scram_server::{ScramKeys, ScramServer};
use super::*;
use crate::{Identity, Principal};

const SHA256: ScramMechanism = ScramMechanism::Sha256;
// RFC 7677, section 3
const CLIENT_NONCE: &str = "rOprNGfwEbeRWgbNEkqO";
const SERVER_NONCE: &str = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
const SALT: &str = "W22ZaJ0SNY7soEsUEjb6gQ==";
const MESSAGES: [&str; 4] = [
    "n,,n=user,r=rOprNGfwEbeRWgbNEkqO",
    "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
    "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
    "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
];

/// One user and one token.
struct Stored(&'static str, ScramMechanism, ScramCredential, Timestamp);

impl Stored {
    fn new(user: &'static str, mechanism: ScramMechanism) -> Stored {
        let salt = BASE64_STANDARD.decode(SALT).unwrap().into();
        Stored(
            user,
            mechanism,
            ScramCredential::from_password(mechanism, "pencil", salt, 4096),
            NOW,
        )
    }
}

impl Credentials for Stored {
    fn scram(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        (user == self.0 && mechanism == self.1).then(|| self.2.clone())
    }

    fn token(&self, id: &str) -> Option<DelegationToken> {
        let owner = Principal::user("owner");
        let requester = Principal::user("other");
        let renewers = Vec::new();
        let issued = Timestamp(0);
        let max = Timestamp(i64::MAX);
        let expires = self.3;
        (id == "id").then(|| DelegationToken {
            id: id.to_owned(),
            owner,
            requester,
            renewers,
            issued,
            max,
            expires,
        })
    }
}

fn scram(mechanism: ScramMechanism, salt_seed: &str) -> SaslServer {
    let parts = ServerParts {
        token_key: Some(TokenKey::new("key")),
        salt_seed: salt_seed.to_owned(),
        keys: None,
    };
    server(settings(mechanism.name(), &[]), parts).unwrap()
}

fn rfc_client() -> ScramClient {
    let login = ScramLogin {
        mechanism: SHA256,
        user: "user".into(),
        password: "pencil".into(),
        is_token: false,
    };
    let (client, first) = ScramClient::start(Arc::new(login), CLIENT_NONCE.to_owned());
    assert_eq!(first, MESSAGES[0].as_bytes());
    client
}

fn challenged_rfc_server(stored: &Stored) -> ScramServer {
    let mut server = ScramServer::new(
        SHA256,
        Arc::new(ScramKeys::new("", None)),
        SERVER_NONCE.to_owned(),
    );
    assert_eq!(
        server.step(MESSAGES[0].as_bytes(), stored, NOW),
        Ok(ServerStep::Challenge(MESSAGES[1].into()))
    );
    server
}

#[test]
fn both_sides_follow_the_example_of_rfc_7677() {
    let stored = Stored::new("user", SHA256);
    let identity = Identity::of(Principal::user("user"));
    let done = ServerStep::Done {
        reply: MESSAGES[3].into(),
        identity,
        expires: None,
    };
    assert_eq!(
        challenged_rfc_server(&stored).step(MESSAGES[2].as_bytes(), &stored, NOW),
        Ok(done)
    );

    let mut client = rfc_client();
    assert_eq!(
        client.step(MESSAGES[1].as_bytes()),
        Ok(ClientStep::Send(MESSAGES[2].into()))
    );
    assert!(
        client
            .step(MESSAGES[3].replace("v=6", "v=7").as_bytes())
            .unwrap_err()
            .contains("could not prove")
    );
    assert_eq!(client.step(MESSAGES[3].as_bytes()), Ok(ClientStep::Done));
}

#[test]
fn a_changed_final_message_is_refused() {
    let stored = Stored::new("user", SHA256);
    for (from, to, reason) in [
        ("p=d", "p=e", "wrong password"),
        ("VQ=", "VQA", "wrong password"),
        ("c=biws", "c=eSws", "wrong password"),
        ("$k0", "$k1", "another nonce"),
        (",p=", ",q=", "malformed"),
    ] {
        let failure = challenged_rfc_server(&stored).step(
            MESSAGES[2].replace(from, to).as_bytes(),
            &stored,
            NOW,
        );
        assert!(failure.unwrap_err().reason.contains(reason), "{to}");
    }
}

#[test]
fn the_client_refuses_foreign_nonces_and_iterations_beyond_the_limits() {
    for (from, to, reason) in [
        ("i=4096", "i=4095", "4095"),
        ("i=4096", "i=16385", "16385"),
        ("r=rO", "r=xO", "nonce"),
        (SERVER_NONCE, "", "nonce"),
    ] {
        assert!(
            rfc_client()
                .step(MESSAGES[1].replace(from, to).as_bytes())
                .unwrap_err()
                .contains(reason),
            "{to}"
        );
    }
}

#[test]
fn an_unknown_user_fails_like_a_wrong_password() {
    for mechanism in ScramMechanism::ALL {
        let mut stored = Stored::new("a,b=2C", mechanism);
        let server = scram(mechanism, "seed");
        let attempt = |user, password, stored: &Stored| {
            log_in(
                &SaslClient::with_password(Mechanism::Scram(mechanism), user, password),
                &server,
                stored,
            )
        };

        assert_eq!(
            attempt("a,b=2C", "pencil", &stored),
            Ok((Identity::of(Principal::user("a,b=2C")), None))
        );

        let wrong = attempt("a,b=2C", "pen", &stored).unwrap_err();
        let unknown = attempt("x\ny", "pencil", &stored).unwrap_err();
        assert_eq!(
            (wrong.message, unknown.message, unknown.user.as_deref()),
            (None, None, Some("x?y"))
        );
        assert_ne!(wrong.reason, unknown.reason);
        stored.2.iterations = 4095;
        assert!(
            attempt("a,b=2C", "pencil", &stored)
                .unwrap_err()
                .reason
                .contains("too few iterations")
        );
    }
}

#[test]
fn the_salt_of_an_unknown_user_is_stable_and_looks_real() {
    let salt = |seed, user: &str, random| {
        let mut exchange = scram(SHA256, seed)
            .start(SHA256.name(), [random; 4])
            .unwrap();
        let step = exchange.step(format!("n,,n={user},r=x").as_bytes(), &NoCredentials, NOW);
        let ServerStep::Challenge(challenge) = step else {
            panic!("{step:?}")
        };
        ServerFirst::parse(&challenge).unwrap().salt
    };
    let first = salt("seed", "ann", 1);
    assert_eq!(first, salt("seed", "ann", 2));
    assert!(first != salt("seed", "bob", 1) && first != salt("other", "ann", 1));
    assert!((24..=26).contains(&first.len()) && first.iter().all(u8::is_ascii_alphanumeric));
    assert_eq!(super::super::credentials::base36([1, 0]), "3w5e11264sgsg");
}

#[test]
fn a_delegation_token_logs_in_as_its_owner_until_it_expires() {
    let mut stored = Stored::new("user", SHA256);
    let server = scram(SHA256, "");
    let attempt = |id: &str, password: &str, is_token: bool, stored: &Stored| {
        let jaas = format!(
            "ScramLoginModule required username={id} password=\"{password}\" tokenauth={is_token};"
        );
        log_in(
            &SaslClient::new(&with_jaas(SHA256.name(), &jaas)).unwrap(),
            &server,
            stored,
        )
    };

    let password = TokenKey::new("key").password("id");
    let owner = Identity {
        principal: Principal::user("owner"),
        is_token: true,
    };
    assert_eq!(
        attempt("id", &password, true, &stored),
        Ok((owner, Some(NOW)))
    );
    assert!(attempt("id", &password, false, &stored).is_err());
    assert!(attempt("user", "pencil", true, &stored).is_err());
    assert!(attempt("id", &TokenKey::new("other").password("id"), true, &stored).is_err());

    assert!(
        attempt(
            "gone",
            &TokenKey::new("key").password("gone"),
            true,
            &stored
        )
        .is_err()
    );

    stored.3 = Timestamp(NOW.get() - 1);
    assert_eq!(
        attempt("id", &password, true, &stored).unwrap_err().reason,
        "the delegation token has expired"
    );
}

#[test]
fn the_secret_of_a_token_is_hmac_sha_512() {
    // RFC 4231, section 4.3
    let key = TokenKey::new("Jefe");
    let id = "what do ya want for nothing?";
    assert_eq!(key.hmac(id)[..8], 0x164b_7a7b_fcf8_19e2_u64.to_be_bytes());
    assert!(key.matches(id, &key.hmac(id)) && !key.matches(id, &key.hmac(id)[..63]));
}

#[test]
fn only_the_principals_of_a_token_may_renew_it() {
    let mut token = Stored::new("user", SHA256).token("id").unwrap();
    token.renewers.push(Principal::user("renewer"));

    for principal in [&token.owner, &token.requester, &token.renewers[0]] {
        assert!(token.is_owner_or_renewer(principal), "{principal}");
    }
    assert!(!token.is_owner_or_renewer(&Principal::user("user")));
}

#[test]
fn a_second_password_admits_only_its_own_user() {
    let jaas = "PlainLoginModule required user_ann=old user_bo=own \
                milena_second_password_ann=new milena_second_password_removed=new;";
    let server = server(with_jaas("PLAIN", jaas), ServerParts::default()).unwrap();

    for (message, is_admitted) in [
        ("\0ann\0old", true),
        ("\0ann\0new", true),
        ("\0bo\0new", false),
        ("\0bo\0", false),
        ("\0removed\0new", false),
    ] {
        let mut login = server.start("PLAIN", [0; 4]).unwrap();
        let step = login.step(message.as_bytes(), &NoCredentials, NOW);
        assert_eq!(matches!(step, ServerStep::Done { .. }), is_admitted);
    }
}

#[test]
fn plain_checks_the_users_of_the_jaas_text() {
    let jaas = r#"PlainLoginModule required username="own" password="x" user_tim="tanstaaftanstaaf" user_Kurt="xipj3plmq";"#;
    let server = server(with_jaas("PLAIN", jaas), ServerParts::default()).unwrap();
    let answer = |message: &str| match server.start("PLAIN", [0; 4]).unwrap().step(
        message.as_bytes(),
        &NoCredentials,
        NOW,
    ) {
        ServerStep::Done { identity, .. } => identity.principal.to_string(),
        ServerStep::Failed(failure) => failure.message.unwrap(),
        other => panic!("{other:?}"),
    };

    // the examples of RFC 4616, section 4
    assert_eq!(answer("\0tim\0tanstaaftanstaaf"), "User:tim");
    assert!(answer("Ursel\0Kurt\0xipj3plmq").contains("authorization id"));
    assert_eq!(answer("Kurt\0Kurt\0xipj3plmq"), "User:Kurt");

    for wrong in ["\0tim\0xipj3plmq", "\0own\0x", "\0Tim\0tanstaaftanstaaf"] {
        assert_eq!(
            answer(wrong),
            "Authentication failed: Invalid username or password"
        );
    }

    assert!(answer("\0unknown\0").contains("password not specified"));
    assert!(answer("\0tim\0tanstaaftanstaaf\0").contains("got 4"));
    assert!(server.start("SCRAM-SHA-256", [0; 4]).is_none());
}

#[test]
fn add_scram_gives_the_same_credential_for_a_password_and_its_salted_form() {
    let record = |text: &str| text.parse::<AddScram>().unwrap().to_record(|| 1);
    let expected = Stored::new("user", SHA256).2.to_record("user", SHA256);
    assert_eq!(
        record(&format!(
            "SCRAM-SHA-256=[name=user,salt=\"{SALT}\",password=pencil]"
        )),
        expected
    );

    let salted = BASE64_STANDARD.encode(SHA256.salted_password("pencil", &expected.salt, 4096));
    assert_eq!(
        record(&format!(
            "SCRAM-SHA-256=[name=user,saltedpassword={salted},salt={SALT}]"
        )),
        expected
    );

    let other = record("SCRAM-SHA-512=[password=\"a,b=]\",iterations=4097,name=\"ann\"]");
    let credential =
        ScramCredential::from_password(ScramMechanism::Sha512, "a,b=]", other.salt.clone(), 4097);
    assert_eq!(other, credential.to_record("ann", ScramMechanism::Sha512));
}

#[test]
fn errors_of_add_scram_show_no_password() {
    for list in [
        "name=a,password=x,hunter2",
        "password=hunter2",
        "name=a,password=hunter2,iterations=1",
        "name=a,saltedpassword=hunter2",
        "name=a,salt=c2FsdA==,saltedpassword=",
        "name=a",
    ] {
        let error = format!("SCRAM-SHA-256=[{list}]")
            .parse::<AddScram>()
            .unwrap_err();
        assert!(!error.contains("hunter2"), "{error}");
    }

    assert!(
        "SCRAM-SHA-1=[name=a,password=b]"
            .parse::<AddScram>()
            .is_err()
    );
}

proptest! {
    #[test]
    fn every_user_name_survives_escaping(user in "([^\\x00]|=2C|=3D|[,=]){1,12}") {
        let message = format!("n,a={0},n={0},r=x,other=1,tokenauth=TRUE", escape(&user));
        let first = ClientFirst::parse(message.as_bytes()).unwrap();
        prop_assert_eq!((first.authorization_id.as_ref(), &first.user, first.is_token), (Some(&user), &user, true));
    }

    #[test]
    fn damaged_messages_log_no_one_in(which in 0..4usize, at in 0..110usize, cut in 0..4usize, bytes in prop::collection::vec(any::<u8>(), 0..8)) {
        let mut message = MESSAGES[which].as_bytes().to_vec();
        let at = at.min(message.len());
        message.splice(at..(at + cut).min(message.len()), bytes);
        let _ = (ServerFirst::parse(&message), ClientFinal::parse(&message), ServerFinal::parse(&message));
        let mut exchange = scram(SHA256, "").start(SHA256.name(), [0; 4]).unwrap();
        for message in [&message, MESSAGES[2].as_bytes(), &message] {
            let is_done = matches!(exchange.step(message, &NoCredentials, NOW), ServerStep::Done { .. });
            prop_assert!(!is_done);
        }
    }

    #[test]
    fn add_scram_takes_any_text(list in "(name=|password=|salt=|iterations=|[\",=\\]]|\\PC){0,12}") {
        if format!("SCRAM-SHA-256=[{list}]").parse::<AddScram>().is_ok() {
            prop_assert!(list.contains("name") && list.contains("password"));
        }
    }
}
