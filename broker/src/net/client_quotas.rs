//! The quotas of one connection, and how long it is muted. Shell: it reads clocks.
//!
//! As in Kafka, a response is never delayed: it carries the throttle time, and the connection is muted afterwards.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use runtime::clock;
use runtime::clock::thread_time;
use security::principal::Principal;
use security::quota::limits::{self, FETCHED_BYTES, PRODUCED_BYTES, REQUEST_PERCENTAGE};
use security::quota::rate::Rate;

use crate::metrics::meters::{QuotaType, Usage};
use crate::shard::Shard;

/// The quotas that apply to one user and client id.
#[derive(Debug)]
pub(crate) struct Rates {
    quotas_version: i64,
    principal: Principal,
    client_id: String,
    pub(crate) window: Duration,
    pub(crate) produced: Option<Rate>,
    pub(crate) fetched: Option<Rate>,
    /// The request time quota, in hundredths of a second of one core.
    time: Option<Rate>,
    pub(crate) usage: Rc<Usage>,
}

impl Rates {
    /// The throttle time of the request time quota. It is capped at one window, so that the client's heartbeats
    /// still arrive.
    pub(crate) fn request_throttle_time(&self) -> Duration {
        let Some(time) = &self.time else {
            return Duration::ZERO;
        };
        let now = clock::monotonic();
        let debt = time.debt(now);
        if debt > self.window {
            time.bound_debt(now);
        }
        debt.min(self.window)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Quotas {
    /// The rates of the latest request.
    rates: RefCell<Option<Rc<Rates>>>,
    is_timed: Cell<bool>,
    muted_until: Cell<Option<Duration>>,
    was_muted: Cell<bool>,
    /// Since when its fetches have had empty responses because its client was over the quota.
    pub(crate) fetch_refused_since: Cell<Option<Duration>>,
}

impl Quotas {
    /// Returns the rates for a request, or `None` if the cluster has no quotas.
    #[inline]
    pub(crate) fn of_request(
        &self,
        shard: &Shard,
        principal: &Principal,
        client_id: &str,
    ) -> Option<Rc<Rates>> {
        let is_unlimited =
            self.rates.borrow().is_none() && shard.image.borrow().client_quotas.is_empty();
        if is_unlimited {
            None
        } else {
            self.look_up(shard, principal, client_id)
        }
    }

    #[inline(never)]
    fn look_up(&self, shard: &Shard, principal: &Principal, client_id: &str) -> Option<Rc<Rates>> {
        let quotas = &shard.image.borrow().client_quotas;
        let windows = shard.settings.access.client_quotas;
        let mut rates = self.rates.borrow_mut();
        rates.take_if(|cached| {
            cached.quotas_version != quotas.version()
                || cached.client_id != client_id
                || cached.principal != *principal
        });
        if rates.is_none() && !quotas.is_empty() {
            let rate = |key| {
                let limit = limits::of_client(quotas, key, principal.parts().1, client_id)?;
                Some(shard.clients.security.load().buckets.lock().rate(
                    limit,
                    windows.burst_span(),
                    clock::monotonic(),
                ))
            };
            *rates = Some(Rc::new(Rates {
                quotas_version: quotas.version(),
                principal: principal.clone(),
                client_id: client_id.to_owned(),
                window: windows.window,
                produced: rate(PRODUCED_BYTES),
                fetched: rate(FETCHED_BYTES),
                time: rate(REQUEST_PERCENTAGE),
                usage: shard
                    .meters
                    .borrow_mut()
                    .usage_of(principal.parts().1, client_id),
            }));
        }
        self.is_timed
            .set(rates.as_ref().is_some_and(|rates| rates.time.is_some()));
        rates.clone()
    }

    /// Exempts the latest request from the request time quota.
    pub(crate) fn exempt(&self) {
        self.is_timed.set(false);
    }

    /// Charges the CPU time of one of the connection's tasks to the request time quota.
    pub(crate) fn timed<F: Future>(
        &self,
        mut task: Pin<&mut F>,
    ) -> impl Future<Output = F::Output> {
        poll_fn(move |context| {
            let began = self.is_timed.get().then(thread_time);
            let polled = task.as_mut().poll(context);
            if let Some(began) = began
                && let Some(Rates {
                    time: Some(time),
                    usage,
                    ..
                }) = self.rates.borrow().as_deref()
            {
                let amount = 100.0 * thread_time().saturating_sub(began).as_secs_f64();
                usage.add(
                    QuotaType::Request,
                    amount,
                    time.take(amount, clock::monotonic()),
                );
            }
            polled
        })
    }

    pub(crate) fn mute(&self, time: Duration) {
        if !time.is_zero() {
            self.was_muted.set(true);
            self.muted_until
                .update(|until| until.max(Some(clock::monotonic() + time)));
        }
    }

    /// Whether the connection has been muted at any time since the last call.
    pub(crate) fn take_throttled(&self) -> bool {
        self.was_muted.replace(self.muted_for().is_some())
    }

    /// How much longer the connection is muted.
    pub(crate) fn muted_for(&self) -> Option<Duration> {
        let left = self.muted_until.get()?.checked_sub(clock::monotonic());
        self.muted_until.update(|until| left.and(until));
        left
    }
}
