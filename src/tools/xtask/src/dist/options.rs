//! The arguments of `cargo xtask dist`.

use std::path::PathBuf;

use super::platform::Platform;

/// A kind of package.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    Archive,
    Debian,
    Image,
    Chart,
    Wheel,
    Npm,
}

const KINDS: &[(&str, Kind)] = &[
    ("archive", Kind::Archive),
    ("deb", Kind::Debian),
    ("image", Kind::Image),
    ("chart", Kind::Chart),
    ("wheel", Kind::Wheel),
    ("npm", Kind::Npm),
];

#[derive(Debug)]
pub struct Options {
    /// At least one, and no platform twice.
    pub sources: Vec<Source>,
    /// Empty for all kinds.
    only: Vec<Kind>,
}

/// Where the programs of a platform come from.
#[derive(Debug)]
pub struct Source {
    pub platform: Platform,
    /// The directory that has them. `None`: they are compiled.
    pub prebuilt: Option<PathBuf>,
}

impl Options {
    pub fn parse(arguments: &[&str]) -> Result<Options, String> {
        let mut sources: Vec<Source> = Vec::new();
        let mut only = Vec::new();

        let mut arguments = arguments.iter();
        while let Some(&argument) = arguments.next() {
            if argument == "--only" {
                for name in arguments.next().unwrap_or(&"").split(',') {
                    only.push(kind_named(name)?);
                }
                continue;
            }
            if argument.starts_with('-') {
                return Err(
                    "usage: cargo xtask dist [PLATFORM[=DIRECTORY]…] [--only KIND,…]".to_owned(),
                );
            }

            let (name, prebuilt) = match argument.split_once('=') {
                Some((name, directory)) => (name, Some(directory.into())),
                None => (argument, None),
            };
            let platform = Platform::named(name)?;
            if sources.iter().any(|source| source.platform == platform) {
                return Err(format!("{platform} is named twice"));
            }
            sources.push(Source { platform, prebuilt });
        }

        if sources.is_empty() {
            sources.push(Source {
                platform: Platform::native()?,
                prebuilt: None,
            });
        }
        Ok(Options { sources, only })
    }

    pub fn wants(&self, kind: Kind) -> bool {
        self.only.is_empty() || self.only.contains(&kind)
    }
}

fn kind_named(name: &str) -> Result<Kind, String> {
    if let Some((_, kind)) = KINDS.iter().find(|(known, _)| *known == name) {
        return Ok(*kind);
    }

    let names: Vec<&str> = KINDS.iter().map(|(known, _)| *known).collect();
    Err(format!(
        "--only {name}: expected some of {}",
        names.join(",")
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_platform_is_compiled_unless_it_has_a_directory() {
        let arguments = ["aarch64-linux=a=b", "--only", "deb,image", "x86_64-macos"];
        let options = Options::parse(&arguments).unwrap();

        assert_eq!(options.sources[0].prebuilt, Some("a=b".into()));
        assert_eq!(options.sources[1].prebuilt, None);
        assert_eq!(options.sources[1].platform.target(), "x86_64-apple-darwin");
        assert!(options.wants(Kind::Image));
        assert!(!options.wants(Kind::Archive));
    }

    #[test]
    fn unclear_arguments_are_refused() {
        for line in [
            "--only",
            "--only rpm",
            "-h",
            "arm",
            "x86_64-linux x86_64-linux=a",
        ] {
            let arguments: Vec<&str> = line.split(' ').collect();
            assert!(Options::parse(&arguments).is_err(), "{line}");
        }
    }
}
