//! What `/proc` tells about this process.

use std::fs;
use std::time::Duration;

use crate::system::ProcessUsage;

/// The unit of the times in `/proc`: Linux's `USER_HZ`, which is the same on every machine.
const TICK: Duration = Duration::from_millis(10);

pub(super) fn usage() -> ProcessUsage {
    let read = |file| fs::read_to_string(file).unwrap_or_default();
    let status = read("/proc/self/status");
    let io = read("/proc/self/io");

    ProcessUsage {
        cpu_time: cpu_time(&read("/proc/self/stat")),
        resident_bytes: field(&status, "VmRSS:").map(|kib| kib * 1024),
        virtual_bytes: field(&status, "VmSize:").map(|kib| kib * 1024),
        threads: field(&status, "Threads:"),
        open_descriptors: open_descriptors(),
        disk_read_bytes: field(&io, "read_bytes:"),
        disk_write_bytes: field(&io, "write_bytes:"),
    }
}

/// The number after `name`, at the start of a line of `text`.
fn field(text: &str, name: &str) -> Option<u64> {
    let rest = text.lines().find_map(|line| line.strip_prefix(name))?;
    rest.split_whitespace().next()?.parse().ok()
}

/// The sum of `utime` and `stime`, fields 14 and 15 in proc_pid_stat(5).
fn cpu_time(stat: &str) -> Option<Duration> {
    // The second field is the program's name in parentheses, which may contain anything.
    let (_, from_third) = stat.rsplit_once(')')?;
    let mut fields = from_third.split_whitespace().skip(11);

    let user: f64 = fields.next()?.parse().ok()?;
    let system: f64 = fields.next()?.parse().ok()?;
    Some(TICK.mul_f64(user + system))
}

fn open_descriptors() -> Option<u64> {
    const DIRECTORY: &str = "/proc/self/fd";

    // Since Linux 6.2 the size of the directory is the number of its entries.
    match fs::metadata(DIRECTORY).ok()?.len() {
        0 => Some(fs::read_dir(DIRECTORY).ok()?.count() as u64),
        count => Some(count),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_with_spaces_and_parentheses_does_not_shift_the_fields() {
        let stat = "7 (a) b (c) S 1 7 7 0 -1 4194304 90 0 0 0 150 50 3 4 20 0 9";
        assert_eq!(cpu_time(stat), Some(Duration::from_secs(2)));
        assert_eq!(cpu_time(""), None);
    }

    #[test]
    fn a_field_is_found_by_its_whole_name() {
        let io = "cancelled_write_bytes: 1\nwrite_bytes: 4096\n";
        assert_eq!(field(io, "write_bytes:"), Some(4096));
        assert_eq!(field(io, "read_bytes:"), None);
    }
}
