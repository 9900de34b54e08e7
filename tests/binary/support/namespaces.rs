//! Network namespaces, one per node, with a separate link between each pair that can be cut in one
//! or both directions. The test itself can reach all of them. They are created with ip(8) and tc(8)
//! if that is allowed, and removed when dropped.

use std::process::{Command, Stdio};

/// A queueing discipline that drops every packet, because packets are larger than its bucket.
const DROP_ALL: &str = "root tbf rate 8bit burst 1 limit 1";

/// The network namespaces.
pub struct Namespaces {
    names: Vec<String>,
}

impl Drop for Namespaces {
    fn drop(&mut self) {
        for name in &self.names {
            // this also removes the links; the namespace may not exist
            let _ = quietly(&format!("ip netns del {name}"));
        }
    }
}

/// Runs a command line. Returns whether it succeeded.
fn quietly(line: &str) -> bool {
    let mut words = line.split_whitespace();
    let mut command = Command::new(words.next().expect("a program"));
    let status = command
        .args(words)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
    status.is_ok_and(|status| status.success())
}

impl Namespaces {
    /// Creates network namespaces; `None` if this machine does not allow it.
    pub fn new(places: usize) -> Option<Namespaces> {
        let names = (0..places)
            .map(|place| format!("milena-{}-{place}", std::process::id()))
            .collect();
        let namespaces = Namespaces { names };
        namespaces.is_made().then_some(namespaces)
    }

    fn is_made(&self) -> bool {
        (0..self.names.len()).all(|place| self.settle(place))
            && (0..self.names.len()).all(|place| (0..place).all(|other| self.join(place, other)))
    }

    /// Creates a namespace that can be reached from the test's own.
    fn settle(&self, place: usize) -> bool {
        let name = &self.names[place];
        let here = self.address(self.names.len());
        let there = self.address(place);
        let way = format!("mil{}-{place}", std::process::id() % 100_000);
        quietly(&format!("ip netns add {name}"))
            && quietly(&format!("ip -n {name} link set lo up"))
            && quietly(&format!(
                "ip link add {way} type veth peer name home netns {name}"
            ))
            && quietly(&format!("ip addr add {here} peer {there}/32 dev {way}"))
            && quietly(&format!("ip link set {way} up"))
            && quietly(&format!(
                "ip -n {name} addr add {there} peer {here}/32 dev home"
            ))
            && quietly(&format!("ip -n {name} link set home up"))
    }

    fn join(&self, one: usize, other: usize) -> bool {
        let end = |from: usize, to: usize| {
            let name = &self.names[from];
            let own = self.address(from);
            let theirs = self.address(to);
            quietly(&format!("ip -n {name} link set to{to} up"))
                && quietly(&format!(
                    "ip -n {name} route add {theirs}/32 dev to{to} src {own}"
                ))
        };

        let first = &self.names[one];
        let second = &self.names[other];
        quietly(&format!(
            "ip link add to{other} netns {first} type veth peer name to{one} netns {second}"
        )) && end(one, other)
            && end(other, one)
    }

    /// The address of the namespace `place`.
    pub fn address(&self, place: usize) -> String {
        format!("10.213.{}.{}", std::process::id() % 256, place + 1)
    }

    /// Runs `command` in the namespace `place`.
    pub fn at(&self, place: usize, command: &Command) -> Command {
        let mut there = Command::new("ip");
        there
            .args(["netns", "exec", &self.names[place]])
            .arg(command.get_program())
            .args(command.get_args());
        there.stdin(Stdio::null());
        there
    }

    /// Drops all packets from `from` to `to`.
    pub fn cut(&self, from: usize, to: usize) {
        let name = &self.names[from];
        let line = format!("ip netns exec {name} tc qdisc add dev to{to} {DROP_ALL}");
        assert!(quietly(&line), "{line}");
    }

    /// Restores the link from `from` to `to`.
    pub fn mend(&self, from: usize, to: usize) {
        let name = &self.names[from];
        let line = format!("ip netns exec {name} tc qdisc del dev to{to} root");
        assert!(quietly(&line), "{line}");
    }
}
