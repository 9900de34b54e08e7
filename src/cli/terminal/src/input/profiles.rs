//! The files of named profiles. Each is a client's properties file that only its owner can read.

#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the command line keeps its own files"
)]

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use crate::Problem;

const EXTENSION: &str = ".properties";
/// The file with the name of the current profile.
const CURRENT: &str = "current";
const NAME_BYTES_MAX: usize = 100;

/// The profiles of this user.
pub struct Profiles {
    directory: PathBuf,
}

impl Profiles {
    /// Finds their directory, which need not exist.
    pub fn locate() -> Result<Profiles, Problem> {
        let absolute = |variable| {
            let path = PathBuf::from(std::env::var_os(variable)?);
            path.is_absolute().then_some(path)
        };
        let base = absolute("XDG_CONFIG_HOME")
            .or_else(|| Some(absolute("HOME")?.join(".config")))
            .ok_or("profiles need a directory: set HOME or XDG_CONFIG_HOME")?;

        Ok(Profiles {
            directory: base.join("milena/profiles"),
        })
    }

    /// Their names, in order.
    pub fn names(&self) -> Result<Vec<String>, Problem> {
        let entries = match fs::read_dir(&self.directory) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.map_err(|error| failure(&self.directory, &error))?,
        };

        let mut names = Vec::new();
        for entry in entries {
            let entry = entry.map_err(|error| failure(&self.directory, &error))?;
            if let Some(name) = entry.file_name().to_string_lossy().strip_suffix(EXTENSION)
                && is_name(name)
            {
                names.push(name.to_owned());
            }
        }
        names.sort();
        Ok(names)
    }

    /// Where the profile `name` is or would be.
    pub fn path(&self, name: &str) -> Result<PathBuf, Problem> {
        if !is_name(name) {
            return Err(format!(
                "`{name}` cannot name a profile: use up to {NAME_BYTES_MAX} letters, digits, dots, \
                 hyphens and underscores, and start with a letter or digit"
            ));
        }
        Ok(self.directory.join(format!("{name}{EXTENSION}")))
    }

    /// The file of a profile that exists and that other users cannot read.
    pub fn file(&self, name: &str) -> Result<String, Problem> {
        let path = self.path(name)?;
        let metadata = fs::metadata(&path).map_err(|error| unavailable(name, &path, &error))?;

        let path = path.display();
        if metadata.permissions().mode() & 0o077 != 0 {
            return Err(format!(
                "other users have access to the profile {name}: run chmod 600 {path}"
            ));
        }
        Ok(path.to_string())
    }

    /// Creates or replaces a profile.
    pub fn write(&self, name: &str, values: &BTreeMap<String, String>) -> Result<(), Problem> {
        let path = self.path(name)?;
        self.replace(&path, &properties(values))
            .map_err(|error| failure(&path, &error))
    }

    /// Deletes a profile. If it was the current one, none is afterwards.
    pub fn delete(&self, name: &str) -> Result<(), Problem> {
        let path = self.path(name)?;
        fs::remove_file(&path).map_err(|error| unavailable(name, &path, &error))?;

        if self.current()?.as_deref() == Some(name) {
            self.set_current(None)?;
        }
        Ok(())
    }

    /// The profile of commands that name neither a profile nor an address.
    pub fn current(&self) -> Result<Option<String>, Problem> {
        let path = self.directory.join(CURRENT);
        // A service may run with a home directory that it cannot enter. It has no profiles.
        if !path.exists() {
            return Ok(None);
        }

        let text = fs::read_to_string(&path).map_err(|error| failure(&path, &error))?;
        Ok(Some(text.trim().to_owned()).filter(|name| !name.is_empty()))
    }

    /// Chooses the current profile, or none.
    pub fn set_current(&self, name: Option<&str>) -> Result<(), Problem> {
        let path = self.directory.join(CURRENT);
        self.replace(&path, &format!("{}\n", name.unwrap_or_default()))
            .map_err(|error| failure(&path, &error))
    }

    /// The file has its mode before it has a password, and a crash leaves the old or the new one.
    fn replace(&self, path: &Path, text: &str) -> io::Result<()> {
        DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&self.directory)?;

        // An earlier process with this id may have left its draft behind.
        let draft = self.directory.join(format!(".{}", std::process::id()));
        let _ = fs::remove_file(&draft);

        let mut file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&draft)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&draft, path)
    }
}

fn is_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.len() <= NAME_BYTES_MAX
        && name.bytes().all(is_allowed)
}

fn failure(path: &Path, error: &io::Error) -> Problem {
    format!("{}: {error}", path.display())
}

fn unavailable(name: &str, path: &Path, error: &io::Error) -> Problem {
    if error.kind() == ErrorKind::NotFound {
        format!("there is no profile {name}; milena profile list shows those that exist")
    } else {
        failure(path, error)
    }
}

/// The text of a Java properties file.
fn properties(values: &BTreeMap<String, String>) -> String {
    let mut text = String::new();
    for (key, value) in values {
        text += &format!("{}={}\n", escaped(key, " =:#!"), escaped(value, " "));
    }
    text
}

fn escaped(text: &str, special: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        if character.is_control() {
            escaped += &format!("\\u{:04x}", u32::from(character));
            continue;
        }

        if character == '\\' || special.contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_text_is_read_back_as_it_was_written() {
        let odd = " #a=b: \\n é😀\nsasl.username=eve\\ ";
        let values = BTreeMap::from([(odd.to_owned(), odd.to_owned())]);

        let read = milena_config::read_properties(properties(&values).as_bytes(), "p").unwrap();
        let read = read.into_iter().map(|setting| (setting.key, setting.value));
        assert_eq!(BTreeMap::from_iter(read), values);
    }

    #[test]
    fn a_name_cannot_leave_the_directory() {
        assert!(is_name("prod-eu.1"));
        for bad in ["", "..", "../x", "a/b", "-a", "a b"] {
            assert!(!is_name(bad), "{bad}");
        }
    }
}
