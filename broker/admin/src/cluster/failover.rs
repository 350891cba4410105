//! Sends requests to whichever bootstrap broker is reachable, for commands that must outlast the loss of a broker. Shell.

use std::slice;
use std::time::Duration;

use anyhow::{Result, bail};
use client::Connection;
use protocol::codec::Request;
use runtime::clock;

use crate::cluster::probe::{PROBE_TIMEOUT, is_rejection};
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
        let connection = match self.connect_to_responsive_server()? {
            Some(connection) => connection,
            None => self.connect_to_first_reachable()?,
        };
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

    /// Connects to the first bootstrap broker that responds in time, if there is a choice. A broker that is starting or
    /// hangs accepts a connection, and then does not respond.
    ///
    /// # Errors
    /// A broker rejects the credentials. The others are not tried, because failed authentications may lock an account.
    pub(super) fn connect_to_responsive_server(&mut self) -> Result<Option<Connection>> {
        if self.route.servers.len() < 2 {
            return Ok(None);
        }
        for (index, server) in self.route.servers.clone().iter().enumerate() {
            let connect = |cluster: &mut Self| cluster.connect(ANY, slice::from_ref(server));
            let connection = match self.within(PROBE_TIMEOUT, connect) {
                Ok(connection) => connection,
                Err(error) if is_rejection(&error) => return Err(error),
                Err(_) => continue,
            };
            // Later connections begin with this server too, unless the first has addresses of its own.
            if self.route.local_addresses.is_empty() {
                self.route.servers.rotate_left(index);
            }
            return Ok(Some(connection));
        }
        Ok(None)
    }

    /// Tries each bootstrap broker once, even after an error that is not retriable.
    fn connect_to_first_reachable(&self) -> Result<Connection> {
        let mut reasons = Vec::new();
        for server in &self.route.servers {
            match self.connect(ANY, slice::from_ref(server)) {
                Ok(connection) => return Ok(connection),
                Err(error) if error.is::<DeadlineExceeded>() => return Err(error),
                Err(error) => reasons.push(error.to_string()),
            }
        }
        bail!("no broker is reachable: {}", reasons.join("; "))
    }
}
