//! What a request takes of its client's quotas, and how long its connection rests for it. Shell.

use std::time::Duration;

use protocol::api_key::ApiKey;
use runtime::clock;

use super::Call;
use crate::metrics::meters::OfClient;
use crate::quota::rate::{Rate, throttle_time_ms};

impl Call {
    /// Finds the quotas of a request that has come. The bytes of a produce count, whatever becomes of it.
    pub(super) fn count_request(&mut self, bytes: usize) {
        let (connection, client_id) = (&self.connection, self.header.client_id.as_deref());
        self.rates = connection.quotas.of_request(
            &connection.shard.image.borrow().client_quotas,
            connection.shard.settings.access.client_quotas,
            &self.caller.principal,
            client_id.unwrap_or_default(),
            &connection.shard.meters,
        );
        if self.key == ApiKey::Produce
            && let Some(rate) = self.rates.as_ref().and_then(|it| it.produced.as_ref())
        {
            self.take(OfClient::Produce, rate, bytes);
        }
    }

    /// What nodes ask of each other is never throttled.
    pub(super) fn exempt(&mut self) {
        self.rates = None;
        self.connection.quotas.exempt();
    }

    fn fetch_rate(&self) -> Option<&Rate> {
        self.rates.as_ref()?.fetched.as_ref()
    }

    /// What a fetch may bring: a window's worth. Nothing while there is a debt, which a new connection has not rested for.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "it saturates"
    )]
    pub(super) fn fetch_allowance(&self) -> Option<usize> {
        let Some((rate, rates)) = self.fetch_rate().zip(self.rates.as_ref()) else {
            return Some(usize::MAX);
        };
        let debt = rate.debt(clock::monotonic());
        self.mute(debt);
        debt.is_zero()
            .then_some((rate.limit * rates.window.as_secs_f64()) as usize)
    }

    pub(super) fn count_fetched(&self, bytes: impl FnOnce() -> usize) {
        if let Some(rate) = self.fetch_rate() {
            self.take(OfClient::Fetch, rate, bytes());
        }
    }

    fn take(&self, kind: OfClient, rate: &Rate, bytes: usize) {
        let rest = rate.take(bytes as f64, clock::monotonic());
        self.mute(rest);
        if let Some(rates) = &self.rates {
            rates.usage.add(kind, bytes as f64, rest);
        }
    }

    pub(super) fn mute(&self, time: Duration) {
        self.throttle.update(|longest| longest.max(time));
        self.connection.quotas.mute(time);
    }

    /// For the answer: the longest rest that any quota asks for, that of request time among them.
    pub(super) fn throttle_time_ms(&self) -> i32 {
        if let Some(rates) = &self.rates {
            self.mute(rates.time_debt());
        }
        match self.throttle.get() {
            Duration::ZERO => 0,
            time => throttle_time_ms(time),
        }
    }
}
