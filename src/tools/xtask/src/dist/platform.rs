//! The systems and processors that there are packages for.

use std::fmt;
use std::path::Path;
use std::process::Command;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum System {
    Linux,
    Mac,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Processor {
    X86,
    Arm,
}

/// Its name is that in the names of packages, such as `aarch64-linux`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Platform {
    pub processor: Processor,
    pub system: System,
}

impl Processor {
    /// Its name in Rust and in Linux.
    pub fn name(self) -> &'static str {
        match self {
            Processor::X86 => "x86_64",
            Processor::Arm => "aarch64",
        }
    }

    /// Its name in Debian and in images.
    pub fn architecture(self) -> &'static str {
        match self {
            Processor::X86 => "amd64",
            Processor::Arm => "arm64",
        }
    }

    /// The program that runs its Linux programs on another processor.
    pub fn emulator(self) -> String {
        format!("qemu-{}-static", self.name())
    }
}

impl Platform {
    pub const ALL: [Platform; 4] = [
        Platform::new(Processor::X86, System::Linux),
        Platform::new(Processor::Arm, System::Linux),
        Platform::new(Processor::X86, System::Mac),
        Platform::new(Processor::Arm, System::Mac),
    ];

    const fn new(processor: Processor, system: System) -> Platform {
        Platform { processor, system }
    }

    pub fn named(name: &str) -> Result<Platform, String> {
        let names = Platform::ALL.map(|platform| platform.to_string());
        match names.iter().position(|known| known == name) {
            Some(index) => Ok(Platform::ALL[index]),
            None => Err(format!(
                "there are no packages for {name}, only for {}",
                names.join(", ")
            )),
        }
    }

    /// The platform of this machine.
    pub fn native() -> Result<Platform, String> {
        use std::env::consts::{ARCH, OS};
        Platform::named(&format!("{ARCH}-{OS}"))
    }

    pub fn is_native(self) -> bool {
        Platform::native() == Ok(self)
    }

    /// The target of `milena`, which is static on Linux.
    pub fn target(self) -> String {
        self.target_with("musl")
    }

    /// The target of the simulator, which needs glibc on Linux.
    pub fn simulator_target(self) -> String {
        self.target_with("gnu")
    }

    fn target_with(self, linux_library: &str) -> String {
        let processor = self.processor.name();
        match self.system {
            System::Linux => format!("{processor}-unknown-linux-{linux_library}"),
            System::Mac => format!("{processor}-apple-darwin"),
        }
    }

    /// Whether the header of `program`, in ELF or Mach-O, names this platform.
    pub fn runs(self, program: &[u8]) -> bool {
        let has = |position: usize, bytes: &[u8]| {
            program.get(position..position + bytes.len()) == Some(bytes)
        };
        let (elf_machine, mach_processor) = match self.processor {
            Processor::X86 => ([62, 0], [7, 0, 0, 1]),
            Processor::Arm => ([183, 0], [12, 0, 0, 1]),
        };

        match self.system {
            System::Linux => has(0, b"\x7fELF") && has(18, &elf_machine),
            System::Mac => has(0, b"\xcf\xfa\xed\xfe") && has(4, &mach_processor),
        }
    }

    /// Starts a `program` of this platform on this machine. A Mac emulates by itself.
    pub fn command(self, program: &Path) -> Command {
        if self.is_native() || self.system == System::Mac {
            return Command::new(program);
        }

        let mut emulator = Command::new(self.processor.emulator());
        emulator.arg(program);
        emulator
    }
}

impl fmt::Display for Platform {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let system = match self.system {
            System::Linux => "linux",
            System::Mac => "macos",
        };
        write!(f, "{}-{system}", self.processor.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_belongs_to_one_platform() {
        let program = std::fs::read(std::env::current_exe().unwrap()).unwrap();
        for platform in Platform::ALL {
            assert_eq!(platform.runs(&program), platform.is_native(), "{platform}");
            assert!(!platform.runs(&program[..4]), "{platform}");
        }
    }
}
