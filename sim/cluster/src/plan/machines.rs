//! The machines of a plan and their names.
//!
//! | machines | names | how many |
//! | --- | --- | --- |
//! | brokers | `n1`, `n2`, … | [`Plan::nodes`] |
//! | separate controllers | the next ones, such as `n4` | [`Plan::controllers`] |
//! | instances of services | `registry1`, `connect1`, … | [`Service::instances`] |
//! | clients | `c0`, `c1`, … | [`Plan::clients`] |
//!
//! Brokers and controllers are the *nodes*. Without separate controllers every broker is one too.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use super::{Args, CONTROLLER_PORT, Plan, ServiceKind};

/// A program that runs beside the cluster, with a machine for each instance. An operation starts
/// it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Service {
    /// The program. A plan has at most one service of each kind.
    pub kind: ServiceKind,
    /// The number of its machines.
    pub instances: u16,
    /// Its settings. Each needs a default, since shrinking leaves them out.
    pub args: Args,
}

impl Service {
    /// Its machines.
    pub fn machines(&self) -> impl Iterator<Item = Machine> + use<> {
        let kind = self.kind;
        (0..self.instances).map(move |index| Machine::Instance(kind, index))
    }
}

/// A machine of a plan. All numbers count from 0. As text it is its host name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Machine {
    /// A broker or a controller.
    Node(u16),
    /// An instance of a service.
    Instance(ServiceKind, u16),
    /// A machine of clients.
    Client(u16),
}

impl fmt::Display for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Machine::Node(index) => f.write_str(&Plan::node_name(index)),
            Machine::Instance(kind, index) => write!(f, "{kind}{}", index + 1),
            Machine::Client(index) => f.write_str(&Plan::client_name(index)),
        }
    }
}

impl FromStr for Machine {
    type Err = ();

    fn from_str(name: &str) -> Result<Machine, ()> {
        let prefix = name.trim_end_matches(|letter: char| letter.is_ascii_digit());
        let number: u16 = name[prefix.len()..].parse().map_err(drop)?;
        if prefix == "c" {
            return Ok(Machine::Client(number));
        }

        let index = number.checked_sub(1).ok_or(())?;
        match prefix {
            "n" => Ok(Machine::Node(index)),
            kind => Ok(Machine::Instance(kind.parse()?, index)),
        }
    }
}

impl Plan {
    /// The number of brokers and separate controllers together.
    pub fn node_count(&self) -> u16 {
        self.nodes + self.controllers
    }

    /// The numbers of the nodes that are controllers, and the voters when the cluster is new.
    pub fn voters(&self) -> Range<u16> {
        if self.controllers == 0 {
            0..self.nodes
        } else {
            self.nodes..self.node_count()
        }
    }

    /// The usual names of the nodes.
    pub(crate) fn host_names(&self) -> Vec<String> {
        (0..self.node_count()).map(Plan::node_name).collect()
    }

    /// The property by which a node finds the controllers.
    pub(super) fn quorum_property(&self, hosts: &[String]) -> String {
        let address = |index: u16| format!("{}:{CONTROLLER_PORT}", hosts[usize::from(index)]);
        if self.dynamic_quorum {
            let servers: Vec<String> = self.voters().map(address).collect();
            return format!("controller.quorum.bootstrap.servers={}", servers.join(","));
        }

        let voter = |index| format!("{}@{}", index + 1, address(index));
        let voters: Vec<String> = self.voters().map(voter).collect();
        format!("controller.quorum.voters={}", voters.join(","))
    }

    /// Whether `machine` is a broker.
    pub fn is_broker(&self, machine: Machine) -> bool {
        matches!(machine, Machine::Node(index) if index < self.nodes)
    }

    /// The service of this kind, if the plan has one.
    pub fn service(&self, kind: ServiceKind) -> Option<&Service> {
        self.services.iter().find(|service| service.kind == kind)
    }

    /// All machines: the nodes in the order of their numbers, then instances, then clients.
    pub fn machines(&self) -> impl Iterator<Item = Machine> {
        let nodes = (0..self.node_count()).map(Machine::Node);
        let instances = self.services.iter().flat_map(Service::machines);
        let clients = (0..self.clients).map(Machine::Client);
        nodes.chain(instances).chain(clients)
    }

    /// The number of disks of `machine`.
    pub fn disks_of(&self, machine: Machine) -> u16 {
        match machine {
            Machine::Node(index) if index < self.nodes => self.disks,
            Machine::Node(_) | Machine::Instance(..) => 1,
            Machine::Client(_) => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_machine_is_found_by_its_name() {
        let text = "milena-plan form=2\nworld seed=1 controllers=1 nodes=2\n\
                    service kind=sql instances=2\n";
        let plan: Plan = text.parse().unwrap();
        assert_eq!(plan.to_string(), text);

        let names: Vec<String> = plan.machines().map(|one| one.to_string()).collect();
        assert_eq!(names, ["n1", "n2", "n3", "sql1", "sql2", "c0"]);
        for machine in plan.machines() {
            assert_eq!(machine.to_string().parse(), Ok(machine));
        }
        for name in ["", "n", "n0", "7", "web1", "n70000"] {
            assert_eq!(name.parse::<Machine>(), Err(()), "{name}");
        }
    }
}
