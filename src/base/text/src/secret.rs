//! Recognises passwords and tokens by their names, and by their places in URLs. In doubt, text counts
//! as a secret.

use std::cmp::Reverse;

/// What is shown in place of a secret.
pub const HIDDEN: &str = "[hidden]";

/// Parts of the names of secrets, without punctuation.
const WORDS: [&str; 14] = [
    "accesskey",
    "accountkey",
    "apikey",
    "authorization",
    "connectionstring",
    "credential",
    "jaas",
    "keyfile",
    "pass",
    "private",
    "pwd",
    "secret",
    "token",
    "userinfo",
];

/// The last words of further names that mean a secret in the query of a URL, as in `X-Amz-Signature`.
const QUERY_WORDS: [&str; 7] = ["auth", "code", "hmac", "jwt", "key", "sig", "signature"];

/// In the URLs of these databases, a user without a password is only a name. Elsewhere it is a token.
const SCHEMES_WITH_NAMES: [&str; 4] = ["mariadb", "mysql", "postgres", "postgresql"];

/// Whether a setting or a parameter with this name may hold a secret.
pub fn is_secret_name(name: &str) -> bool {
    let mut letters = name.to_ascii_lowercase();
    letters.retain(|letter| letter.is_ascii_alphabetic());
    WORDS.iter().any(|word| letters.contains(word))
}

/// The secrets in values such as `postgres://ann:SECRET@db`, `https://SECRET@host?sig=SECRET` and
/// `Authorization: SECRET`. The longest comes first, since it may contain another.
pub fn embedded(value: &str) -> Vec<&str> {
    // A comma may be part of a password, or separate two URLs.
    let mut found = Vec::new();
    for url in value.split(',').chain([value]) {
        found.extend(in_user(url));
        found.extend(in_query(url));
    }

    for part in value.split(['?', '&', ';', ',', '\n']) {
        for (index, _) in part.match_indices(['=', ':']) {
            let name = part[..index].trim_end().rsplit([' ', '=', ':']).next();
            if name.is_some_and(is_secret_name) {
                found.push(part[index + 1..].trim_matches([' ', '"', '\'', '}']));
                break;
            }
        }
    }

    found.retain(|secret| !secret.is_empty());
    found.sort_by_key(|secret| (Reverse(secret.len()), *secret));
    found.dedup();
    found
}

/// `message` without the secrets in the URLs and in the `name=value` pairs that it quotes.
pub fn hide_embedded(message: &str) -> String {
    /// Each secret takes a pass over its word. A word with more is hidden as a whole.
    const SECRETS_MAX: usize = 16;

    let mut shown = String::with_capacity(message.len());
    for piece in message.split_inclusive(char::is_whitespace) {
        let word = piece.trim_end();
        let may_have_secrets = ["://", "jdbc:", "="].iter().any(|mark| word.contains(mark));
        let secrets = if may_have_secrets {
            embedded(word)
        } else {
            Vec::new()
        };

        if secrets.len() > SECRETS_MAX {
            shown += HIDDEN;
        } else {
            shown += &hide(word, &secrets);
        }
        shown += &piece[word.len()..];
    }
    shown
}

/// `text` without `secrets`. Of two that begin at the same place, the earlier in the list is hidden.
pub fn hide(mut text: &str, secrets: &[&str]) -> String {
    let mut shown = String::with_capacity(text.len());
    while let Some(next) = text.chars().next() {
        match secrets
            .iter()
            .find(|secret| !secret.is_empty() && text.starts_with(**secret))
        {
            Some(secret) => {
                shown += HIDDEN;
                text = &text[secret.len()..];
            }
            None => {
                shown.push(next);
                text = &text[next.len_utf8()..];
            }
        }
    }
    shown
}

fn in_user(url: &str) -> Vec<&str> {
    let Some((before, _)) = url.rsplit_once('@') else {
        return Vec::new();
    };
    let (scheme, user) = before.split_once("://").unwrap_or(("", before));
    let (name, password) = user.split_once(':').unwrap_or((user, ""));

    // Oracle's URLs have `user/SECRET@`.
    let mut found = vec![password];
    found.extend(user.rsplit_once('/').map(|(_, password)| password));

    let has_names = SCHEMES_WITH_NAMES
        .iter()
        .any(|known| scheme.ends_with(known));
    if !scheme.is_empty() && !has_names && matches!(password, "" | "x-oauth-basic") {
        found.push(name);
    }
    found
}

/// Also finds them in a query without its URL, as Azure gives out its signatures.
fn in_query(url: &str) -> impl Iterator<Item = &str> {
    url.split(['?', '&']).skip(1).filter_map(|parameter| {
        let (name, value) = parameter.split_once('=')?;
        let last_word = name.rsplit(['-', '_', '.']).next()?;
        let is_secret = QUERY_WORDS
            .iter()
            .any(|word| last_word.eq_ignore_ascii_case(word));
        is_secret.then_some(value)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_loses_only_its_secrets() {
        for message in [
            "cannot reach https://hunter2@git.example/a: refused",
            "https://hunter2:@api.example",
            "GET https://blob.example/c?sv=2024&sig=hunter2&se=2027 failed",
            "https://s3.example/a?X-Amz-Signature=hunter2",
            "no driver for jdbc:mysql://db/shop?user=ann&password=hunter2\n\tat Main",
            "postgres://ann:hunter2@db/shop",
            "postgres://ann@db:5432/shop?sslmode=require",
            "password authentication failed for ann@example.com: key=7",
        ] {
            assert_eq!(hide_embedded(message), message.replace("hunter2", HIDDEN));
        }
    }

    #[test]
    fn each_url_of_a_list_has_its_own_secret() {
        let found = embedded("https://ann:one@a,https://two@b");
        assert!(
            found.contains(&"one") && found.contains(&"two"),
            "{found:?}"
        );
    }
}
