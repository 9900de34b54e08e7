//! The keys of objects, such as `topics/orders/partition=0/orders+0+0000000042.json`. Pure.

use milena_connect_api::{Config, Error, Origin, Problem, Result};

use crate::keys::{invalid, positive, text};

/// The limit of S3.
const KEY_BYTES_MAX: usize = 1024;
/// The limit of stores that keep objects as files, such as MinIO.
const PART_BYTES_MAX: usize = 255;

/// How keys are put together.
pub struct Names {
    top: String,
    directory_delimiter: String,
    file_delimiter: String,
    offset_width: usize,
    extension: String,
}

impl Names {
    pub fn read(config: &Config, extension: String) -> std::result::Result<Names, Problem> {
        for key in [
            "topics.dir",
            "directory.delim",
            "format.bytearray.extension",
        ] {
            check_path(text(config, key)).map_err(|reason| invalid(config, key, reason))?;
        }

        // Otherwise two partitions or offsets could get the same name.
        let file_delimiter = text(config, "file.delim");
        let is_unfit = |letter: char| letter.is_ascii_digit() || letter.is_control();
        if file_delimiter.is_empty() || file_delimiter.contains(is_unfit) {
            return Err(invalid(
                config,
                "file.delim",
                "It may not be empty or have digits",
            ));
        }

        let offset_width = positive(config, "filename.offset.zero.pad.width").unwrap_or(0);
        if offset_width > 100 {
            let reason = "Value must be at most 100";
            return Err(invalid(config, "filename.offset.zero.pad.width", reason));
        }

        Ok(Names {
            top: text(config, "topics.dir").to_owned(),
            directory_delimiter: text(config, "directory.delim").to_owned(),
            file_delimiter: file_delimiter.to_owned(),
            offset_width: offset_width as usize,
            extension,
        })
    }

    /// All of a key before its offset. `topic` is that after the transforms. The last part has the
    /// topic that was read, so two topics that are routed to one directory share no key.
    pub fn stem(&self, topic: &str, directories: &[String], origin: &Origin) -> Result<String> {
        let topic = escape(topic);
        let delimiter = &self.file_delimiter;
        let name = format!("{}{delimiter}{}{delimiter}", origin.topic, origin.partition);

        let mut parts = vec![self.top.as_str(), &topic];
        parts.extend(directories.iter().map(String::as_str));
        parts.push(&name);
        parts.retain(|part| !part.is_empty());

        let stem = without_empty_parts(parts.join(&self.directory_delimiter));
        check_length(&self.key(&stem, i64::MAX))?;
        Ok(stem)
    }

    /// The key of the object whose first record has `offset`.
    pub fn key(&self, stem: &str, offset: i64) -> String {
        let width = self.offset_width;
        format!("{stem}{offset:0width$}{}", self.extension)
    }
}

/// Stores differ in what they do with a slash at the start or two in a row.
pub fn without_empty_parts(mut path: String) -> String {
    while path.contains("//") {
        path = path.replace("//", "/");
    }
    path.trim_start_matches('/').to_owned()
}

/// Checks the longest key that the object of a record may get.
pub fn check_length(longest: &str) -> Result<()> {
    let has_long_part = longest.split('/').any(|part| part.len() > PART_BYTES_MAX);
    if has_long_part || longest.len() > KEY_BYTES_MAX {
        return Err(Error::Data(format!(
            "the key of the record's object would have more than {KEY_BYTES_MAX} bytes, \
                 or more than {PART_BYTES_MAX} between two slashes"
        )));
    }
    Ok(())
}

/// Text from a record as one part of a path. It is escaped as in Hive, whose readers restore it.
pub fn escape(text: &str) -> String {
    let is_only_dots = text.trim().bytes().all(|byte| byte == b'.');

    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        let is_special = matches!(character, '/' | '\\' | '%' | '=');
        if is_special || character.is_ascii_control() || (is_only_dots && character == '.') {
            escaped.push_str(&format!("%{:02X}", u32::from(character)));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// Checks a part of a path that the configuration gives.
pub fn check_path(path: &str) -> std::result::Result<(), &'static str> {
    if path.split('/').any(|part| matches!(part, "." | "..")) {
        return Err("It may not have . or .. as a directory");
    }
    if path.contains(char::is_control) {
        return Err("It may not have control characters");
    }
    Ok(())
}
