//! Finds all processes of a program. Wrappers such as `timeout` and `setsid` give their children a
//! process group of their own, and a daemon also leaves its parent.

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

pub(super) struct Family {
    /// The process groups that had a member at the last search.
    pub groups: BTreeSet<i32>,
    /// The living processes at the last search.
    pub members: BTreeSet<i32>,
    /// The file that only this program has as its standard error.
    log: Option<PathBuf>,
    /// The other processes of the machine, which need no second look.
    strangers: BTreeSet<i32>,
}

struct Row {
    id: i32,
    parent: i32,
    group: i32,
}

impl Family {
    /// The family of `program`, which was started in `group`.
    pub fn new(group: i32, program: i32, log: Option<PathBuf>) -> Family {
        Family {
            groups: BTreeSet::from([group]),
            members: BTreeSet::from([program]),
            log,
            strangers: BTreeSet::new(),
        }
    }

    /// Brings members and groups up to date. They stay if the system lists no processes.
    pub fn search(&mut self) {
        let Some(mut rows) = self.rows_of_proc().or_else(rows_of_ps) else {
            return;
        };
        let own_group = rustix::process::getpgrp().as_raw_nonzero().get();
        rows.retain(|row| row.group != own_group && row.group > 1);

        let mut found = Vec::new();
        while let Some(index) = rows.iter().position(|row| self.has(row)) {
            let row = rows.swap_remove(index);
            self.members.insert(row.id);
            self.groups.insert(row.group);
            found.push(row);
        }

        // The system gives the ids of the dead to other processes.
        self.members = found.iter().map(|row| row.id).collect();
        self.groups = found.iter().map(|row| row.group).collect();
        self.strangers.extend(rows.iter().map(|row| row.id));
    }

    fn has(&self, row: &Row) -> bool {
        let writes_to = |log: &PathBuf| {
            fs::read_link(format!("/proc/{}/fd/2", row.id)).is_ok_and(|path| path == *log)
        };
        self.groups.contains(&row.group)
            || self.members.contains(&row.id)
            || self.members.contains(&row.parent)
            || self.log.as_ref().is_some_and(writes_to)
    }

    fn rows_of_proc(&mut self) -> Option<Vec<Row>> {
        let entries = fs::read_dir("/proc").ok()?.flatten();
        let ids: BTreeSet<i32> = entries
            .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
            .collect();
        self.strangers.retain(|id| ids.contains(id));

        let mut rows = Vec::new();
        for id in ids.difference(&self.strangers) {
            // The name of the command stands in brackets, and may have any bytes.
            let stat = fs::read(format!("/proc/{id}/stat")).unwrap_or_default();
            if let Some((_, fields)) = String::from_utf8_lossy(&stat).rsplit_once(')') {
                rows.extend(row_of(&format!("{id} {fields}")));
            }
        }
        (!ids.is_empty()).then_some(rows)
    }
}

fn rows_of_ps() -> Option<Vec<Row>> {
    let columns = [
        "-A", "-o", "pid=", "-o", "stat=", "-o", "ppid=", "-o", "pgid=",
    ];
    let output = Command::new("ps").args(columns).output().ok()?;
    let text = String::from_utf8_lossy(&output.stdout);
    output
        .status
        .success()
        .then(|| text.lines().filter_map(row_of).collect())
}

/// Reads an id, a state, a parent and a group. `None` for a zombie.
fn row_of(line: &str) -> Option<Row> {
    let mut fields = line.split_whitespace();
    let id = fields.next()?.parse().ok()?;
    fields.next().filter(|state| !state.starts_with('Z'))?;
    Some(Row {
        id,
        parent: fields.next()?.parse().ok()?,
        group: fields.next()?.parse().ok()?,
    })
}
