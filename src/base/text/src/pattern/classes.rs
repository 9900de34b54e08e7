//! The sets of characters that Java has names for, and sets that ignore case.

use regex_syntax::hir::{Class, ClassUnicode, ClassUnicodeRange, HirKind};

use super::PatternError;
use super::flags::Flags;

const UNICODE_WORD: &str = r"\w";
const UNICODE_HEX_DIGIT: &str = r"[\d\p{Hex_Digit}]";
const IGNORABLE: &str = r"[\x00-\x08\x0E-\x1B\x7F-\x9F\p{Cf}]";

/// The POSIX classes: the name, its members in ASCII, and its members with the flag `U`.
const POSIX: [(&str, &str, &str); 13] = [
    ("ASCII", "[[:ascii:]]", "[[:ascii:]]"),
    ("Alnum", "[[:alnum:]]", r"[\p{Alphabetic}\d]"),
    ("Alpha", "[[:alpha:]]", r"\p{Alphabetic}"),
    ("Blank", "[[:blank:]]", r"[\t\p{Zs}]"),
    ("Cntrl", "[[:cntrl:]]", r"\p{Cc}"),
    ("Digit", "[[:digit:]]", r"\d"),
    ("Graph", "[[:graph:]]", r"[^\p{Z}\p{Cc}\p{Cn}]"),
    ("Lower", "[[:lower:]]", r"\p{Lowercase}"),
    ("Print", "[[:print:]]", r"[^\p{Zl}\p{Zp}\p{Cc}\p{Cn}]"),
    ("Punct", "[[:punct:]]", r"\p{P}"),
    ("Space", "[[:space:]]", r"\s"),
    ("Upper", "[[:upper:]]", r"\p{Uppercase}"),
    ("XDigit", "[[:xdigit:]]", UNICODE_HEX_DIGIT),
];

/// The names that Unicode lacks, or has with another meaning.
const JAVA: [(&str, &str); 25] = [
    ("all", r"\p{Any}"),
    ("Cs", r"\P{Any}"),
    ("HexDigit", UNICODE_HEX_DIGIT),
    ("Hex_Digit", UNICODE_HEX_DIGIT),
    ("L1", r"[\x00-\xFF]"),
    ("LD", r"[\pL\d]"),
    ("Titlecase", r"\p{Lt}"),
    ("Word", UNICODE_WORD),
    ("javaAlphabetic", r"\p{Alphabetic}"),
    ("javaDefined", r"\p{Assigned}"),
    ("javaDigit", r"\d"),
    ("javaISOControl", r"\p{Cc}"),
    ("javaIdentifierIgnorable", IGNORABLE),
    ("javaIdeographic", r"\p{Ideographic}"),
    (
        "javaJavaIdentifierPart",
        r"[\pL\p{Nl}\p{gc=Sc}\p{Pc}\d\p{Mc}\p{Mn}\x00-\x08\x0E-\x1B\x7F-\x9F\p{Cf}]",
    ),
    ("javaJavaIdentifierStart", r"[\pL\p{Nl}\p{gc=Sc}\p{Pc}]"),
    ("javaLetter", r"\pL"),
    ("javaLetterOrDigit", r"[\pL\d]"),
    ("javaLowerCase", r"\p{Lowercase}"),
    ("javaMirrored", r"\p{Bidi_Mirrored}"),
    ("javaSpaceChar", r"\pZ"),
    ("javaTitleCase", r"\p{Lt}"),
    ("javaUnicodeIdentifierStart", r"[\pL\p{ID_Start}]"),
    ("javaUpperCase", r"\p{Uppercase}"),
    ("javaWhitespace", r"[\t-\r\x1C-\x1F\pZ--[\xA0\u2007\u202F]]"),
];

/// The characters from `first` to `last`. No text has the surrogates among them.
pub fn range(first: u32, last: u32) -> ClassUnicode {
    let first = char::from_u32(first).unwrap_or('\u{e000}');
    let last = char::from_u32(last).unwrap_or('\u{d7ff}');
    ClassUnicode::new((first <= last).then(|| ClassUnicodeRange::new(first, last)))
}

pub fn of(characters: &[char]) -> ClassUnicode {
    ClassUnicode::new(
        characters
            .iter()
            .map(|character| ClassUnicodeRange::new(*character, *character)),
    )
}

pub fn negated(mut class: ClassUnicode) -> ClassUnicode {
    class.negate();
    class
}

/// Adds the other case of each ASCII letter.
pub fn fold_ascii_case(class: &mut ClassUnicode) {
    // The two cases of an ASCII letter differ in this bit.
    const CASE_BIT: u32 = 0x20;

    for (first, last) in [(b'a', b'z'), (b'A', b'Z')] {
        let mut letters = range(first.into(), last.into());
        letters.intersect(class);

        for letters in letters.iter() {
            let first = u32::from(letters.start()) ^ CASE_BIT;
            let last = u32::from(letters.end()) ^ CASE_BIT;
            class.union(&range(first, last));
        }
    }
}

/// The class of an escape such as `\d` or `\W`.
pub fn escaped(letter: char, flags: Flags) -> Option<ClassUnicode> {
    let members = match (letter.to_ascii_lowercase(), flags.has_unicode_classes) {
        ('d', false) => "[[:digit:]]",
        ('d', true) => r"\d",
        ('s', false) => "[[:space:]]",
        ('s', true) => r"\s",
        ('w', false) => "[[:word:]]",
        ('w', true) => UNICODE_WORD,
        ('h', _) => r"[\t\p{Zs}\u180E]",
        ('v', _) => r"[\n-\r\x85\u2028\u2029]",
        _ => return None,
    };
    let class = look_up(members)?;
    Some(if letter.is_ascii_uppercase() {
        negated(class)
    } else {
        class
    })
}

/// The class `\p{name}`.
pub fn property(name: &str, flags: Flags) -> Result<ClassUnicode, PatternError> {
    let key = name
        .split_once('=')
        .map(|(key, _)| key.to_ascii_lowercase());
    if name.starts_with("In") || matches!(key.as_deref(), Some("blk" | "block")) {
        return Err(PatternError::Unsupported(format!(
            r"the Unicode block \p{{{name}}}"
        )));
    }

    let bare = name.strip_prefix("Is").unwrap_or(name);
    let is_unicode = flags.has_unicode_classes || bare != name;
    let posix = POSIX
        .iter()
        .find(|(known, ..)| known.eq_ignore_ascii_case(bare));
    let java = JAVA
        .iter()
        .find(|(known, _)| known.eq_ignore_ascii_case(bare));
    let members = match (posix, java) {
        (Some((_, _, unicode)), _) if is_unicode => (*unicode).to_owned(),
        (Some((_, ascii, _)), _) => (*ascii).to_owned(),
        (_, Some((_, members))) => (*members).to_owned(),
        _ if bare == "javaUnicodeIdentifierPart" => format!(r"[\pL\p{{ID_Continue}}{IGNORABLE}]"),
        _ => format!(r"\p{{{bare}}}"),
    };

    // If case is ignored, the letters of one case stand for those of all cases.
    let members = match members.as_str() {
        members if !flags.ignores_case => members,
        "[[:lower:]]" | "[[:upper:]]" => "[[:alpha:]]",
        r"\p{Lowercase}" | r"\p{Uppercase}" => r"\p{Cased}",
        r"\p{Ll}" | r"\p{Lu}" | r"\p{Lt}" => r"\p{gc=LC}",
        members => members,
    };
    look_up(members)
        .ok_or_else(|| PatternError::Invalid(format!(r"unknown character property \p{{{name}}}")))
}

/// The class `[:name:]`.
pub fn bracketed_posix(name: &str) -> Option<ClassUnicode> {
    let is_known = name == "word"
        || POSIX
            .iter()
            .any(|(known, ..)| known.to_ascii_lowercase() == name);

    if is_known {
        look_up(&format!("[[:{name}:]]"))
    } else {
        None
    }
}

/// The members of a class in the syntax of `regex-syntax`, which has Unicode's tables.
fn look_up(members: &str) -> Option<ClassUnicode> {
    match regex_syntax::parse(members).ok()?.into_kind() {
        HirKind::Class(Class::Unicode(class)) => Some(class),
        HirKind::Class(Class::Bytes(class)) => class.to_unicode_class(),
        HirKind::Literal(literal) => {
            let character = str::from_utf8(&literal.0).ok()?.parse().ok()?;
            Some(of(&[character]))
        }
        _ => None,
    }
}
