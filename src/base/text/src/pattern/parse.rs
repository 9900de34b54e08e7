//! Reads Java's syntax, by recursive descent.
//!
//! It also takes some spellings of RE2 and Rust that Java refuses: `(?P<name>…)`, `_` in a name,
//! `\u{…}`, `\p{Greek}` and `a**`. And `[[:alpha:]]` is the POSIX class, where Java reads five
//! single characters.

use std::collections::BTreeMap;

use regex_syntax::hir::ClassUnicode;

use super::flags::Flags;
use super::tree::{Anchor, Features, GroupKind, LINE_TERMINATORS, Lines, Node, Tree};
use super::{PatternError, classes};

/// The deepest nesting of groups and classes.
const DEPTH_MAX: usize = 50;
/// The most parts, with counted repetitions written out.
const SIZE_MAX: usize = 200_000;
/// The most ranges of characters in all classes. `\p{L}` has some 700.
const RANGES_MAX: usize = 100_000;
/// To fold the case of this many characters counts as one range.
const FOLDED_PER_RANGE: usize = 128;

type Result<T> = std::result::Result<T, PatternError>;

/// `pattern` has no `\Q…\E` any more.
pub fn parse(pattern: &str, flags: Flags) -> Result<Tree> {
    let mut parser = Parser {
        rest: pattern,
        flags,
        ..Parser::default()
    };
    let root = parser.choice()?;
    if !parser.rest.is_empty() {
        return invalid("unopened group");
    }

    let size = root.size();
    if size > SIZE_MAX {
        return Err(PatternError::TooLarge);
    }

    Ok(Tree {
        root,
        group_count: parser.group_count,
        group_names: parser.group_names,
        size,
        range_count: parser.range_count,
        features: parser.features,
    })
}

fn invalid<T>(reason: impl Into<String>) -> Result<T> {
    Err(PatternError::Invalid(reason.into()))
}

fn unsupported<T>(construct: &str) -> Result<T> {
    Err(PatternError::Unsupported(construct.to_owned()))
}

#[derive(Default)]
struct Parser<'a> {
    rest: &'a str,
    flags: Flags,
    depth: usize,
    group_count: usize,
    group_names: BTreeMap<String, usize>,
    /// The capturing groups around the current place.
    open_groups: Vec<usize>,
    is_in_look_behind: bool,
    range_count: usize,
    features: Features,
}

/// What an escape means in a class and outside of it alike.
enum Member {
    CodePoint(u32),
    Class(ClassUnicode),
}

// The structure.
impl Parser<'_> {
    fn choice(&mut self) -> Result<Node> {
        let mut branches = vec![self.sequence()?];
        while self.eat("|") {
            branches.push(self.sequence()?);
        }
        Ok(Node::Choice(branches))
    }

    fn sequence(&mut self) -> Result<Node> {
        let mut parts = Vec::new();
        while !matches!(self.peek(), None | Some('|' | ')')) {
            if let Some(atom) = self.atom()? {
                parts.push(self.repeated(atom)?);
            }
        }
        Ok(Node::Sequence(parts))
    }

    /// `None` for what matches nothing and cannot be repeated, such as a group that only sets
    /// flags.
    fn atom(&mut self) -> Result<Option<Node>> {
        // Java lets a count repeat the empty text, so `a{2}{3}` means `a{2}`.
        if self.peek() == Some('{') {
            return self.repeated(Node::Sequence(Vec::new())).map(|_| None);
        }

        let Flags {
            is_multiline,
            dot_matches_all,
            lines,
            ..
        } = self.flags;
        let Some(character) = self.take() else {
            return Ok(None);
        };
        let node = match character {
            '(' => return self.nested(Parser::group),
            '[' => Node::Class(self.nested(Parser::class)?),
            '\\' => self.escape()?,
            '^' if is_multiline => self.anchor(Anchor::LineStart(lines)),
            '^' => self.anchor(Anchor::TextStart),
            '$' if is_multiline => self.anchor(Anchor::LineEnd(lines)),
            '$' => self.anchor(Anchor::LastLineEnd(lines)),
            '.' if dot_matches_all => Node::Class(classes::negated(ClassUnicode::empty())),
            '.' if lines == Lines::Unix => Node::Class(classes::negated(classes::of(&['\n']))),
            '.' => Node::Class(classes::negated(classes::of(&LINE_TERMINATORS))),
            '*' | '+' | '?' => {
                return invalid(format!("there is nothing to repeat before {character}"));
            }
            literal => Node::Class(self.range(literal.into(), literal.into())?),
        };
        Ok(Some(node))
    }

    /// Applies the quantifier after `body`, if there is one.
    fn repeated(&mut self, body: Node) -> Result<Node> {
        let (mut min, max) = if self.eat("?") {
            (0, Some(1))
        } else if self.eat("*") {
            (0, None)
        } else if self.eat("+") {
            (1, None)
        } else if self.eat("{") {
            self.counts()?
        } else {
            return Ok(body);
        };

        // Java refuses `a**` and `a+*`. Here both mean `a*`.
        while min <= 1 && max.is_none() && self.eat("*") {
            min = 0;
        }

        if self.is_in_look_behind && max.is_none() {
            if !matches!(body, Node::Class(_)) {
                return unsupported("a look-behind that repeats a group without a maximum");
            }
            self.features.has_long_reads = true;
        }

        let is_lazy = self.eat("?");
        let repeat = Node::Repeat {
            body: Box::new(body),
            min,
            max,
            is_lazy,
        };

        // A possessive repetition is a greedy one in an atomic group.
        if !is_lazy && self.eat("+") {
            self.features.needs_backtracking = true;
            return Ok(Node::Group(GroupKind::Atomic, Box::new(repeat)));
        }
        Ok(repeat)
    }

    /// After the `{` of `{n}`, `{n,}` or `{n,m}`.
    fn counts(&mut self) -> Result<(u32, Option<u32>)> {
        let Some(min) = self.number(10, usize::MAX) else {
            return invalid(r"a { must start a count such as {2,5}, or be written as \{");
        };

        let max = if self.eat(",") {
            self.number(10, usize::MAX)
        } else {
            Some(min)
        };
        if !self.eat("}") {
            return invalid("unclosed count");
        }
        if max.is_some_and(|max| max < min) {
            return invalid("a count has its maximum below its minimum");
        }

        Ok((min, max))
    }

    /// After a `(`. `None` if it only sets flags; they hold to the end of the group around it.
    fn group(&mut self) -> Result<Option<Node>> {
        let outer_flags = self.flags;
        let was_in_look_behind = self.is_in_look_behind;
        let Some(kind) = self.group_kind()? else {
            return Ok(None);
        };

        match kind {
            GroupKind::Plain => {}
            GroupKind::Capturing => {
                self.group_count += 1;
                self.open_groups.push(self.group_count);
            }
            GroupKind::Atomic => self.features.needs_backtracking = true,
            look_around => {
                self.features.needs_backtracking = true;
                self.is_in_look_behind = look_around.looks_behind();
            }
        }

        let body = self.choice()?;
        if !self.eat(")") {
            return invalid("unclosed group");
        }

        if kind == GroupKind::Capturing {
            self.open_groups.pop();
        }
        self.flags = outer_flags;
        self.is_in_look_behind = was_in_look_behind;
        Ok(Some(Node::Group(kind, Box::new(body))))
    }

    fn group_kind(&mut self) -> Result<Option<GroupKind>> {
        const PREFIXES: [(&str, GroupKind); 5] = [
            (">", GroupKind::Atomic),
            ("=", GroupKind::Ahead),
            ("!", GroupKind::NotAhead),
            ("<=", GroupKind::Behind),
            ("<!", GroupKind::NotBehind),
        ];
        if !self.eat("?") {
            return Ok(Some(GroupKind::Capturing));
        }
        for (prefix, kind) in PREFIXES {
            if self.eat(prefix) {
                return Ok(Some(kind));
            }
        }

        if self.eat("<") || self.eat("P<") {
            let name = self.group_name()?;
            let group = self.group_count + 1;
            if self.group_names.insert(name.clone(), group).is_some() {
                return invalid(format!("two groups have the name {name}"));
            }

            return Ok(Some(GroupKind::Capturing));
        }

        let mut is_set = true;
        loop {
            match self.take() {
                Some(')') => return Ok(None),
                Some(':') => return Ok(Some(GroupKind::Plain)),
                Some('-') if is_set => is_set = false,
                Some('i') => self.flags.ignores_case = is_set,
                Some('u') => self.flags.has_unicode_case = is_set,
                Some('U') => {
                    self.flags.has_unicode_case = is_set;
                    self.flags.has_unicode_classes = is_set;
                }
                Some('m') => self.flags.is_multiline = is_set,
                Some('s') => self.flags.dot_matches_all = is_set,
                Some('x') => self.flags.has_comments = is_set,
                Some('d') => self.flags.lines = if is_set { Lines::Unix } else { Lines::Any },
                Some('c') => return unsupported("the flag c (canonical equivalence)"),
                Some(other) => return invalid(format!("unknown flag {other} after (?")),
                None => return invalid("unclosed group"),
            }
        }
    }

    /// After the `<` of `<name>`.
    fn group_name(&mut self) -> Result<String> {
        if let Some((name, rest)) = self.rest.split_once('>')
            && is_group_name(name)
        {
            self.rest = rest;
            return Ok(name.to_owned());
        }
        invalid("the name of a group must be a letter, then letters or digits, then >")
    }

    fn anchor(&mut self, anchor: Anchor) -> Node {
        match anchor {
            Anchor::TextStart | Anchor::TextEnd => {}
            Anchor::LastLineEnd(_) => self.features.has_last_line_end = true,
            Anchor::LineStart(_) | Anchor::LineEnd(_) => self.features.has_line_anchor = true,
            Anchor::WordBoundary | Anchor::NoWordBoundary => self.features.has_word_boundary = true,
            Anchor::PreviousMatchEnd => {
                self.features.needs_backtracking = true;
                self.features.has_previous_match_end = true;
            }
        }

        Node::Anchor(anchor)
    }

    /// Applies `rule` one level deeper. The limit keeps the recursion within the stack.
    fn nested<T>(&mut self, rule: fn(&mut Self) -> Result<T>) -> Result<T> {
        if self.depth == DEPTH_MAX {
            return Err(PatternError::TooLarge);
        }

        self.depth += 1;
        let result = rule(self);
        self.depth -= 1;
        result
    }
}

fn is_group_name(name: &str) -> bool {
    let is_part = |character: char| character.is_alphanumeric() || character == '_';
    name.starts_with(|first: char| !first.is_numeric()) && name.chars().all(is_part)
}

// Escapes.
impl Parser<'_> {
    /// After a backslash outside of a class.
    fn escape(&mut self) -> Result<Node> {
        let letter = self.escaped_letter()?;
        Ok(match letter {
            'A' => self.anchor(Anchor::TextStart),
            'z' => self.anchor(Anchor::TextEnd),
            'Z' => self.anchor(Anchor::LastLineEnd(self.flags.lines)),
            'G' => self.anchor(Anchor::PreviousMatchEnd),
            'b' if self.rest.starts_with("{g}") => {
                return unsupported(r"the grapheme boundary \b{g}");
            }
            'b' => self.anchor(Anchor::WordBoundary),
            'B' => self.anchor(Anchor::NoWordBoundary),
            'X' => return unsupported(r"the grapheme cluster \X"),
            'R' => {
                let one_of = |characters: &[char]| Node::Class(classes::of(characters));
                let line_break = Node::Choice(vec![
                    Node::Sequence(vec![one_of(&['\r']), one_of(&['\n'])]),
                    one_of(&LINE_TERMINATORS),
                    one_of(&['\u{b}', '\u{c}']),
                ]);
                Node::Group(GroupKind::Plain, Box::new(line_break))
            }
            'k' if self.eat("<") => {
                let name = self.group_name()?;
                let Some(&group) = self.group_names.get(&name) else {
                    return invalid(format!("no group before the reference has the name {name}"));
                };
                self.back_reference(group)?
            }
            '1'..='9' => {
                // Further digits belong to the number as long as such a group has started.
                let mut group = letter as usize - '0' as usize;
                while let Some(digit) = self.peek().and_then(|next| next.to_digit(10))
                    && group * 10 + digit as usize <= self.group_count
                {
                    group = group * 10 + digit as usize;
                    self.take();
                }
                self.back_reference(group)?
            }
            _ => match self.escaped_member(letter)? {
                Member::CodePoint(only) => Node::Class(self.range(only, only)?),
                Member::Class(class) => Node::Class(class),
            },
        })
    }

    fn back_reference(&mut self, group: usize) -> Result<Node> {
        if self.open_groups.contains(&group) {
            return unsupported("a back reference inside its own group");
        }
        if self.is_in_look_behind {
            return invalid("a look-behind with a back reference has no maximum length");
        }

        let Flags {
            ignores_case,
            has_unicode_case,
            ..
        } = self.flags;
        self.features.needs_backtracking = true;
        self.features.has_long_reads = true;
        self.features.has_unicode_back_reference |= ignores_case && has_unicode_case;
        Ok(Node::BackReference {
            group,
            ignores_case,
        })
    }

    fn escaped_letter(&mut self) -> Result<char> {
        match self.take_even_blank() {
            Some(letter) => Ok(letter),
            None => invalid("it ends with a backslash"),
        }
    }

    fn escaped_member(&mut self, letter: char) -> Result<Member> {
        if let Some(class) = classes::escaped(letter, self.flags) {
            return self.counted(class).map(Member::Class);
        }

        let code_point = match letter {
            'p' => return self.property().map(Member::Class),
            'P' => return self.property().map(classes::negated).map(Member::Class),
            'N' => return unsupported(r"a character by its name, \N{…},"),
            'a' => Some(0x07),
            'e' => Some(0x1b),
            'f' => Some(0x0c),
            'n' => Some(0x0a),
            'r' => Some(0x0d),
            't' => Some(0x09),
            'c' => self.take().map(|control| u32::from(control) ^ 0x40),
            '0' if self.rest.starts_with(['0', '1', '2', '3']) => self.number(8, 3),
            '0' => self.number(8, 2),
            'x' | 'u' if self.eat("{") => self.braced_hexadecimal(),
            'x' => self.hexadecimal(2),
            'u' => self.utf16(),
            _ if letter.is_ascii_alphanumeric() => None,
            _ => Some(letter.into()),
        };
        match code_point.filter(|code_point| *code_point <= char::MAX.into()) {
            Some(code_point) => Ok(Member::CodePoint(code_point)),
            None => invalid(format!(r"invalid escape \{letter}")),
        }
    }

    /// After the `{` of `\x{…}`.
    fn braced_hexadecimal(&mut self) -> Option<u32> {
        let number = self.number(16, usize::MAX)?;
        self.eat("}").then_some(number)
    }

    /// After `\u`. Two such escapes may be the surrogates of one character.
    fn utf16(&mut self) -> Option<u32> {
        let first = self.hexadecimal(4)?;
        let after_first = self.rest;
        if (0xd800..0xdc00).contains(&first)
            && self.eat(r"\u")
            && let Some(second @ 0xdc00..0xe000) = self.hexadecimal(4)
        {
            return Some(0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00));
        }

        self.rest = after_first;
        Some(first)
    }

    /// After `\p`.
    fn property(&mut self) -> Result<ClassUnicode> {
        let name = if self.eat("{") {
            let Some((name, rest)) = self.rest.split_once('}') else {
                return invalid(r"unclosed \p{");
            };
            self.rest = rest;
            name.to_owned()
        } else {
            String::from_iter(self.take())
        };
        self.counted(classes::property(&name, self.flags)?)
    }
}

// Classes.
impl Parser<'_> {
    /// After a `[`. A `^` negates all of it, and `&&` intersects the unions on its two sides.
    fn class(&mut self) -> Result<ClassUnicode> {
        // Only the very first character negates, even where the flag `x` drops blanks.
        let is_negated = self.rest.starts_with('^') && self.eat("^");
        let mut intersection: Option<ClassUnicode> = None;
        let mut union = Vec::new();

        loop {
            // As the first member, `]` is a plain character.
            let is_closed = (intersection.is_some() || !union.is_empty()) && self.eat("]");
            if !is_closed && !self.eat("&&") {
                union.push(self.class_member()?);
                continue;
            }

            if !union.is_empty() {
                let mut operand =
                    ClassUnicode::new(union.iter().flat_map(ClassUnicode::iter).copied());
                union.clear();
                if let Some(before) = &intersection {
                    operand.intersect(before);
                }
                intersection = Some(self.counted(operand)?);
            }
            if is_closed {
                let class = intersection.unwrap_or_else(ClassUnicode::empty);
                return Ok(if is_negated {
                    classes::negated(class)
                } else {
                    class
                });
            }
        }
    }

    fn class_member(&mut self) -> Result<ClassUnicode> {
        if self.eat("[") {
            return match self.bracketed_posix() {
                Some(class) => Ok(class),
                None => self.nested(Parser::class),
            };
        }

        let first = match self.character_or_escape()? {
            Member::CodePoint(first) => first,
            Member::Class(class) => return Ok(class),
        };

        let is_range = self.peek() == Some('-') && !self.rest[1..].starts_with(['[', ']']);
        if !is_range {
            return self.range(first, first);
        }
        self.take();
        match self.character_or_escape()? {
            Member::CodePoint(last) if first <= last => self.range(first, last),
            _ => invalid("invalid range in a character class"),
        }
    }

    /// After the second `[` of `[[:alpha:]]` or `[[:^alpha:]]`.
    fn bracketed_posix(&mut self) -> Option<ClassUnicode> {
        let (name, rest) = self.rest.strip_prefix(':')?.split_once(']')?;
        let name = name.strip_suffix(':')?;
        let mut class = classes::bracketed_posix(name.trim_start_matches('^'))?;
        if self.flags.ignores_case {
            classes::fold_ascii_case(&mut class);
        }

        self.rest = rest;
        Some(if name.starts_with('^') {
            classes::negated(class)
        } else {
            class
        })
    }

    fn character_or_escape(&mut self) -> Result<Member> {
        match self.take() {
            Some('\\') => {
                let letter = self.escaped_letter()?;
                self.escaped_member(letter)
            }
            Some(literal) => Ok(Member::CodePoint(literal.into())),
            None => invalid("unclosed character class"),
        }
    }

    /// The characters from `first` to `last`, in every case if the flags ask for that.
    fn range(&mut self, first: u32, last: u32) -> Result<ClassUnicode> {
        let mut class = classes::range(first, last);
        if self.flags.ignores_case && self.flags.has_unicode_case {
            self.range_count += (last - first) as usize / FOLDED_PER_RANGE;
            class.case_fold_simple();
        } else if self.flags.ignores_case {
            classes::fold_ascii_case(&mut class);
        }
        self.counted(class)
    }

    /// Counts the ranges of `class` against [`RANGES_MAX`].
    fn counted(&mut self, class: ClassUnicode) -> Result<ClassUnicode> {
        self.range_count += class.ranges().len();
        if self.range_count > RANGES_MAX {
            Err(PatternError::TooLarge)
        } else {
            Ok(class)
        }
    }
}

// The cursor.
impl Parser<'_> {
    /// The next character. With the flag `x`, blanks and comments are dropped first.
    fn peek(&mut self) -> Option<char> {
        if self.flags.has_comments {
            self.skip_blanks_and_comments();
        }
        self.rest.chars().next()
    }

    fn skip_blanks_and_comments(&mut self) {
        let terminators = if self.flags.lines == Lines::Unix {
            &['\n']
        } else {
            &LINE_TERMINATORS[..]
        };

        loop {
            self.rest = self
                .rest
                .trim_start_matches([' ', '\t', '\n', '\u{b}', '\u{c}', '\r']);
            if !self.rest.starts_with('#') {
                break;
            }

            self.rest = self
                .rest
                .trim_start_matches(|character| !terminators.contains(&character));
        }
    }

    fn take(&mut self) -> Option<char> {
        self.peek();
        self.take_even_blank()
    }

    fn take_even_blank(&mut self) -> Option<char> {
        let character = self.rest.chars().next()?;
        self.rest = &self.rest[character.len_utf8()..];
        Some(character)
    }

    fn eat(&mut self, expected: &str) -> bool {
        self.peek();
        let Some(rest) = self.rest.strip_prefix(expected) else {
            return false;
        };
        self.rest = rest;
        true
    }

    /// A number of one to `digits_max` digits. One that is too large reads as the largest.
    fn number(&mut self, radix: u32, digits_max: usize) -> Option<u32> {
        let mut number: Option<u32> = None;
        for _ in 0..digits_max {
            let Some(digit) = self.peek().and_then(|next| next.to_digit(radix)) else {
                break;
            };

            self.take();
            let shifted = number.unwrap_or(0).saturating_mul(radix);
            number = Some(shifted.saturating_add(digit));
        }

        number
    }

    fn hexadecimal(&mut self, digits: usize) -> Option<u32> {
        let mut number = 0;
        for _ in 0..digits {
            number = number * 16 + self.take()?.to_digit(16)?;
        }
        Some(number)
    }
}
