//! Sends requests to whichever bootstrap broker is reachable, for commands that must outlast the loss of a broker. Shell.

use std::time::Duration;

use anyhow::Result;
use protocol::codec::Request;
use runtime::clock;

use crate::cluster::{ANY, Cluster, DeadlineExceeded};

impl Cluster {
    /// Sends the request on the open connection. If there is none or it fails, sends it to the first reachable bootstrap
    /// broker.
    pub fn call_with_failover<R: Request>(&mut self, request: &R) -> Result<R::Response> {
        if self.connections.contains_key(&ANY) {
            match self.call_node(ANY, request) {
                Ok(response) => return Ok(response),
                Err(_) => self.connections.clear(),
            }
        }
        let connection = self.connect_to_bootstrap_server()?;
        self.connections.insert(ANY, connection);
        self.call_node(ANY, request)
    }

    /// Like [`Self::call_with_failover`], but returns `None` if there is no response within `timeout`.
    pub fn call_with_timeout<R: Request>(
        &mut self,
        request: &R,
        timeout: Duration,
    ) -> Result<Option<R::Response>> {
        match self.within(timeout, |cluster| cluster.call_with_failover(request)) {
            Err(error) if error.is::<DeadlineExceeded>() => Ok(None),
            response => response.map(Some),
        }
    }

    /// Puts all brokers but `avoided` before the bootstrap brokers.
    pub fn prefer_other_brokers(&mut self, avoided: i32) -> Result<()> {
        let mut servers = Vec::new();
        for id in self.brokers()?.into_keys().filter(|id| *id != avoided) {
            servers.push(self.address_of(id)?);
        }
        servers.append(&mut self.route.servers);
        self.route.servers = servers;
        self.connections.clear();
        Ok(())
    }

    /// Runs `calls`, whose requests fail once `timeout` or the client's own deadline has passed.
    pub fn within<T>(&mut self, timeout: Duration, calls: impl FnOnce(&mut Self) -> T) -> T {
        let outer_deadline = self.deadline;
        let deadline = clock::monotonic() + timeout;
        self.deadline = Some(outer_deadline.map_or(deadline, |outer| outer.min(deadline)));
        let result = calls(self);
        self.deadline = outer_deadline;
        result
    }
}
