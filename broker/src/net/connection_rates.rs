//! Connection creation rate limits for the broker, each listener and each IP address. Only the instance on the
//! accepting shard is used. Pure.

use std::cell::RefCell;
use std::net::IpAddr;
use std::time::Duration;

use config::access::QuotaWindows;
use config::effective::{Listener, Settings};
use metadata::client_quotas::ClientQuotasImage;
use security::quota::{Buckets, limits};

/// Connections a second, and the listener to which the limit applies (`None` for the whole broker).
type Limit = (f64, Option<usize>);

#[derive(Debug)]
pub(crate) struct ConnectionRates {
    windows: QuotaWindows,
    by_listener: RefCell<Vec<Vec<Limit>>>,
    buckets: RefCell<Buckets>,
}

impl ConnectionRates {
    pub(crate) fn new(settings: &Settings) -> Self {
        let rates = Self {
            windows: settings.access.client_quotas,
            by_listener: RefCell::default(),
            buckets: RefCell::default(),
        };
        rates.set_limits(settings, &settings.listeners);
        rates
    }

    pub(crate) fn set_limits(&self, settings: &Settings, open: &[Listener]) {
        let of_broker = (settings.limits.connection_rate_max.into(), None);
        let limits = open.iter().enumerate().map(|(index, listener)| {
            let own = settings.listener_limit(listener, "max.connection.creation.rate");
            let own = own.map(|limit| (limit.into(), Some(index)));
            own.into_iter()
                .chain((!settings.is_inter_node(listener)).then_some(of_broker))
                .collect()
        });
        self.by_listener.replace(limits.collect());
    }

    /// Whether a new connection on this listener would have to wait.
    pub(super) fn is_exceeded(&self, listener: usize, now: Duration) -> bool {
        let mut buckets = self.buckets.borrow_mut();
        self.by_listener.borrow()[listener].iter().any(|limit| {
            let rate = buckets.rate(*limit, self.windows.burst_span(), now);
            !rate.debt(now).is_zero()
        })
    }

    /// Records a new connection. Returns how long it, and the connections queued behind it, must wait.
    pub(super) fn accept_delay(&self, listener: usize, now: Duration) -> Duration {
        let mut pause = Duration::ZERO;
        for limit in &self.by_listener.borrow()[listener] {
            let rate = self
                .buckets
                .borrow_mut()
                .rate(*limit, self.windows.burst_span(), now);
            pause = pause.max(rate.take(1.0, now));
            rate.bound_debt(now);
        }
        pause.min(self.windows.window)
    }

    /// Records a new connection from `address`.
    ///
    /// # Errors
    /// The address is over its quota. The connection is not recorded, and must be closed after the returned delay.
    pub(super) fn admit(
        &self,
        quotas: &ClientQuotasImage,
        address: IpAddr,
        now: Duration,
    ) -> Result<(), Duration> {
        let Some(limit) = limits::of_address(quotas, address) else {
            return Ok(());
        };
        let rate = self
            .buckets
            .borrow_mut()
            .rate((limit, address), self.windows.burst_span(), now);
        match rate.debt(now) {
            Duration::ZERO => rate.take(1.0, now),
            debt => return Err(debt.min(self.windows.window)),
        };
        Ok(())
    }
}
