//! Checks that the node reads every field of every request, or lists why not. The
//! compiler cannot tell, because the fields are public and their encoder reads them all.
//!
//! The limits of this check are in `docs/internals/develop.md`.

mod lists;
mod source;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use source::{Source, Struct};

const LISTS: &str = "src/tools/xtask/src/request_fields/lists.rs";
const MESSAGES: &str = "src/protocol/wire/src/generated/messages/";

/// The code that answers requests.
const NODE: [&str; 3] = ["src/net/rpc/", "src/rules/", "src/server/"];

/// Parts of paths whose reads do not count. The last file only copies names into error responses.
const NOT_READERS: [&str; 4] = ["/tests", "/benches/", "/simulation", "/error_reply.rs"];

/// What the check must know about the code that answers a request.
#[derive(Clone, Copy)]
struct Reader<'a> {
    request: &'a str,
    /// Only the code below this path counts. A request can have several readers.
    within: &'a str,
    /// The files that read fields without naming their struct, as in a macro.
    untyped: &'a [&'a str],
    /// The fields that it does not read, each as `Struct.field` with the reason. A `*` at the end
    /// stands for any rest.
    ignored: &'a [(&'a str, &'a str)],
}

/// The reader of a request that is not listed.
const WHOLE_NODE: Reader = Reader {
    request: "",
    within: "src",
    untyped: &[],
    ignored: &[],
};

/// The structs of a request. The first one is the request itself.
struct Request {
    module: String,
    structs: Vec<Struct>,
}

/// One sentence for each field that is neither read nor listed, and for each outdated entry.
pub fn problems(root: &Path, files: &[PathBuf]) -> Vec<String> {
    let mut sources = Vec::new();
    let mut requests = Vec::new();
    for file in files {
        let path = file.strip_prefix(root).expect("the path is under the root");
        let path = path.display().to_string();
        let text = || fs::read_to_string(file).unwrap_or_else(|error| panic!("{path}: {error}"));

        let is_of_node = NODE.iter().any(|folder| path.starts_with(folder));
        if is_of_node && !NOT_READERS.iter().any(|part| path.contains(part)) {
            sources.push(Source::new(&path, &text()));
        }

        if path.starts_with(MESSAGES) && path.ends_with("_request.rs") {
            requests.push(Request::new(file, source::structs(&text())));
        }
    }

    for (path, name) in lists::COPIES {
        let file = root.join(path);
        let mut structs = source::structs(&fs::read_to_string(&file).unwrap_or_default());
        structs.retain(|found| found.name == *name);
        if structs.is_empty() {
            return vec![format!("{LISTS}: {path} has no struct {name}")];
        }
        requests.push(Request::new(&file, structs));
    }

    check(&requests, lists::READERS, &sources)
}

fn check(requests: &[Request], readers: &[Reader], sources: &[Source]) -> Vec<String> {
    let mut found = Vec::new();
    for reader in readers {
        let name = reader.request;
        match requests.iter().find(|request| request.name() == name) {
            Some(request) => found.extend(reader.problems(request, sources)),
            None => found.push(format!("{LISTS}: {name} is no request")),
        }
    }

    for request in requests {
        if !readers
            .iter()
            .any(|reader| reader.request == request.name())
        {
            found.extend(WHOLE_NODE.problems(request, sources));
        }
    }
    found
}

impl Request {
    fn new(file: &Path, structs: Vec<Struct>) -> Request {
        let module = file.file_stem().expect("a file has a name");
        Request {
            module: module.to_string_lossy().into_owned(),
            structs,
        }
    }

    fn name(&self) -> &str {
        &self.structs[0].name
    }
}

impl Reader<'_> {
    fn problems(&self, request: &Request, sources: &[Source]) -> Vec<String> {
        let name = request.name();
        let within = self.within;
        let mut unread = self.unread_fields(request, sources);

        let mut found = Vec::new();
        for (field, reason) in self.ignored {
            let count = unread.len();
            unread.retain(|other| match field.strip_suffix('*') {
                Some(start) => !other.starts_with(start),
                None => other != field,
            });

            if unread.len() == count {
                found.push(format!("{LISTS}: `{field}` of {name} is read, or is gone"));
            } else if reason.is_empty() {
                found.push(format!("{LISTS}: `{field}` of {name} needs a reason"));
            }
        }
        for field in unread {
            found.push(format!(
                "{within}: nothing reads `{field}` of {name}; use it, or list it in {LISTS}"
            ));
        }
        found
    }

    fn unread_fields(&self, request: &Request, sources: &[Source]) -> BTreeSet<String> {
        let mut own = BTreeSet::new();
        let mut nested = BTreeSet::new();
        for source in sources {
            if self.untyped.contains(&source.path.as_str()) {
                own.extend(source.all_reads());
                nested.extend(source.all_reads());
            } else if source.path.starts_with(self.within) && source.uses(&request.module) {
                own.extend(source.reads_from(&request.module, request.name()));
                for part in &request.structs {
                    nested.extend(source.reads_beside(&request.module, &part.name));
                }
            }
        }

        let mut unread = BTreeSet::new();
        for Struct { name, fields } in &request.structs {
            let read = if name == request.name() {
                &own
            } else {
                &nested
            };
            for field in fields {
                if !read.contains(field.as_str()) && field != "unknown_tagged_fields" {
                    unread.insert(format!("{name}.{field}"));
                }
            }
        }
        unread
    }
}
