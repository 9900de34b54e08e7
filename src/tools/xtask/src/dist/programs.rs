//! The two programs of a platform, and what they need from the system that runs them.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::binary;
use super::build::Build;
use super::platform::{Platform, System};
use super::system::{output, read};

pub struct Programs {
    pub milena: Program,
    pub simulator: Program,
}

pub struct Program {
    pub path: PathBuf,
    pub bytes: Vec<u8>,
    /// The oldest glibc that runs it: 28 for 2.28. `None` if it needs none.
    pub glibc: Option<u32>,
}

impl Programs {
    pub fn compile(build: &Build) -> Result<Programs, String> {
        Ok(Programs {
            milena: Program::load(build.platform, &binary::compile(build)?)?,
            simulator: Program::load(build.platform, &binary::compile_simulator(build)?)?,
        })
    }

    /// The programs in `directory`. The simulator has its name from packages, or that from cargo.
    pub fn find(platform: Platform, directory: &Path) -> Result<Programs, String> {
        let mut simulator = directory.join("milena-sim");
        if !simulator.exists() {
            simulator.set_file_name("sim");
        }

        Ok(Programs {
            milena: Program::load(platform, &directory.join("milena"))?,
            simulator: Program::load(platform, &simulator)?,
        })
    }

    /// The oldest glibc that runs both.
    pub fn glibc(&self) -> Option<u32> {
        self.milena.glibc.max(self.simulator.glibc)
    }
}

impl Program {
    fn load(platform: Platform, path: &Path) -> Result<Program, String> {
        let bytes = read(path)?;
        if !platform.runs(&bytes) {
            return Err(format!(
                "{} is not a program for {platform}",
                path.display()
            ));
        }

        let mut glibc = None;
        if platform.system == System::Linux {
            let versions = output(Command::new("readelf").arg("--version-info").arg(path))?;
            glibc = newest_glibc_in(&versions);
        }

        // A bare name would be looked up in PATH when the program is started.
        let path = Path::new(".").join(path);
        Ok(Program { path, bytes, glibc })
    }
}

/// The highest N among the symbol versions `GLIBC_2.N` in `text`.
fn newest_glibc_in(text: &str) -> Option<u32> {
    text.split("GLIBC_2.")
        .skip(1)
        .filter_map(|rest| {
            rest.split(|c: char| !c.is_ascii_digit())
                .next()?
                .parse()
                .ok()
        })
        .max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_of_glibc_are_compared_as_numbers() {
        let listed = "2 (GLIBC_2.2.5) 3 (GCC_4.2.0)\nName: GLIBC_2.28 Flags: none\nName: GLIBC_2.9";
        assert_eq!(newest_glibc_in(listed), Some(28));
        assert_eq!(newest_glibc_in("No version information found."), None);
    }
}
