//! Finds structs, and reads of their fields, in Rust code. It relies on rustfmt's layout.

use std::collections::BTreeSet;

use crate::module_loops::without_tests;

/// A struct with its public fields.
pub struct Struct {
    pub name: String,
    pub fields: Vec<String>,
}

/// The structs in `text`.
pub fn structs(text: &str) -> Vec<Struct> {
    let mut found = Vec::new();
    for item in without_tests(text).split("\n}\n") {
        if let Some((_, definition)) = item.rsplit_once(" struct ") {
            let fields = definition.split("\n    pub ").skip(1);
            found.push(Struct {
                name: first_word(definition).to_owned(),
                fields: fields.map(|field| first_word(field).to_owned()).collect(),
            });
        }
    }
    found
}

/// A file without its comments and unit tests.
pub struct Source {
    pub path: String,
    code: String,
    /// The words before each `::` and each `as`.
    modules: BTreeSet<String>,
}

/// A read of a field, such as `body.topics`.
struct Read<'a> {
    /// The word before the dot, or the struct that a pattern names.
    from: &'a str,
    field: &'a str,
}

impl Source {
    pub fn new(path: &str, text: &str) -> Source {
        let code = without_tests(text);
        let paths = code.split("::").flat_map(|part| part.split(" as "));
        let modules = paths.map(last_word).map(str::to_owned).collect();
        Source {
            path: path.to_owned(),
            code,
            modules,
        }
    }

    /// Whether the file takes anything from `module`.
    pub fn uses(&self, module: &str) -> bool {
        self.modules.contains(module)
    }

    /// The fields that the file reads from anything.
    pub fn all_reads(&self) -> impl Iterator<Item = &str> {
        reads(&self.code).into_iter().map(|read| read.field)
    }

    /// The fields that the file reads from variables that are declared with the type `name`.
    pub fn reads_from(&self, module: &str, name: &str) -> Vec<&str> {
        let name = self.local_name(module, name);

        let mut fields = Vec::new();
        for function in self.functions_with(name) {
            let variables: Vec<&str> = around(function, name)
                .filter_map(|(before, _)| declared_variable(before))
                .collect();
            for read in reads(function) {
                if read.from == name || variables.contains(&read.from) {
                    fields.push(read.field);
                }
            }
        }
        fields
    }

    /// The fields that functions which use the type `name` read from anything.
    pub fn reads_beside(&self, module: &str, name: &str) -> Vec<&str> {
        let functions = self.functions_with(self.local_name(module, name));
        let all = functions.into_iter().flat_map(reads);
        all.map(|read| read.field).collect()
    }

    /// The name under which the file imports the type `name` of `module`.
    fn local_name<'a>(&'a self, module: &str, name: &'a str) -> &'a str {
        let (_, rest) = around(&self.code, module).next().unwrap_or_default();
        let (import, _) = rest.split_once(';').unwrap_or_default();
        let renamed = around(import, name).find_map(|(_, after)| after.strip_prefix(" as "));
        renamed.map_or(name, first_word)
    }

    /// The functions that use the type `name`. Those that only build or return it do not count:
    /// they send the request, and read the same names from other structs.
    fn functions_with(&self, name: &str) -> Vec<&str> {
        let is_use =
            |(before, after): (&str, &str)| before.ends_with("let ") || !after.starts_with(" {");

        let mut functions = Vec::new();
        for rest in self.code.split("fn ").skip(1) {
            let function = rest.split_once("\n}").map_or(rest, |(body, _)| body);
            if around(function, name).any(is_use) {
                functions.push(function);
            }
        }
        functions
    }
}

fn reads(code: &str) -> Vec<Read<'_>> {
    let mut found = Vec::new();
    for (dot, _) in code.match_indices('.') {
        let before = code[..dot].trim_end();
        let field = first_word(&code[dot + 1..]);
        let after = &code[dot + 1 + field.len()..];

        // Ranges, calls and assignments read no field.
        if !before.ends_with('.') && !after.starts_with('(') && !after.starts_with(" = ") {
            let from = last_word(before);
            found.push(Read { from, field });
        }
    }

    // `let Struct { field, other: name, unused: _, .. }`
    for binding in code.split("let ").skip(1) {
        let from = first_word(binding);
        if let Some(rest) = binding[from.len()..].strip_prefix(" {")
            && let Some((pattern, _)) = rest.split_once('}')
        {
            for part in pattern.split(',').filter(|part| !part.contains(": _")) {
                let field = first_word(part.trim_start());
                found.push(Read { from, field });
            }
        }
    }
    found
}

/// The variable whose type follows, if `before` ends as `body: ` or `body: &'a mut ` does.
fn declared_variable(before: &str) -> Option<&str> {
    let (start, modifiers) = before.rsplit_once(": ")?;
    let is_plain = |letter: char| is_word_letter(letter) || "&' ".contains(letter);
    modifiers.chars().all(is_plain).then(|| last_word(start))
}

/// The text before and after each occurrence of the whole `word`.
fn around<'a>(code: &'a str, word: &str) -> impl Iterator<Item = (&'a str, &'a str)> {
    code.match_indices(word)
        .map(|(start, word)| (&code[..start], &code[start + word.len()..]))
        .filter(|(before, after)| last_word(before).is_empty() && first_word(after).is_empty())
}

fn first_word(text: &str) -> &str {
    let rest = text.trim_start_matches(is_word_letter);
    &text[..text.len() - rest.len()]
}

fn last_word(text: &str) -> &str {
    &text[text.trim_end_matches(is_word_letter).len()..]
}

fn is_word_letter(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}
