//! The open connections of all machines, and what a firewall or a broker's watchdog does to them.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::{Rc, Weak};

use super::cluster::CLIENTS;
use super::network::Socket;
use super::world::MachineId;

#[derive(Default)]
pub(crate) struct Connections {
    /// The accepting end of each connection.
    accepted: RefCell<Vec<Weak<Socket>>>,
    /// The machines whose listener only clients can reach.
    firewalled: RefCell<BTreeSet<MachineId>>,
}

impl Connections {
    pub(crate) fn add(&self, socket: &Rc<Socket>) {
        let mut accepted = self.accepted.borrow_mut();
        accepted.retain(|other| other.strong_count() > 0);
        accepted.push(Rc::downgrade(socket));
    }

    /// Whether one machine can open a connection to another.
    pub(crate) fn is_allowed(&self, from: MachineId, to: MachineId) -> bool {
        from == CLIENTS || !self.firewalled.borrow().contains(&to)
    }

    /// Drops the packets of the connections that brokers have opened to a machine, and of those that they try to open.
    pub(crate) fn raise_firewall(&self, machine: MachineId) {
        self.firewalled.borrow_mut().insert(machine);
        for socket in self.take(|from, to| !self.is_allowed(from, to)) {
            socket.drop_packets();
        }
    }

    pub(crate) fn lower_firewall(&self, machine: MachineId) {
        self.firewalled.borrow_mut().remove(&machine);
    }

    /// Drops the packets of all connections that a machine has now. New connections work.
    pub(crate) fn drop_all_of(&self, machine: MachineId) {
        for socket in self.take(|from, to| from == machine || to == machine) {
            socket.drop_packets();
        }
    }

    pub(crate) fn reset_clients_of(&self, machine: MachineId) {
        for socket in self.take(|from, to| from == CLIENTS && to == machine) {
            socket.reset();
        }
    }

    /// Removes the connections that are selected by their connecting and their accepting machine.
    fn take(&self, is_selected: impl Fn(MachineId, MachineId) -> bool) -> Vec<Rc<Socket>> {
        let open = self.accepted.take();
        let open = open.iter().filter_map(Weak::upgrade);
        let (taken, kept): (Vec<_>, Vec<_>) =
            open.partition(|socket| is_selected(socket.peer(), socket.machine()));
        self.accepted
            .replace(kept.iter().map(Rc::downgrade).collect());
        taken
    }
}
