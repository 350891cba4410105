//! Charges a request to its client's quotas, and throttles its connection. Shell.

use std::time::Duration;

use admin::broker_status::Traffic;
use host::logging::line_limit::LineLimit;
use host::process_metrics::ProcessMetric;
use metadata::acls::Operation;
use operations::auto_balance::BALANCER_CLIENT_ID;
use protocol::api_key::ApiKey;
use runtime::clock;
use security::audit::one_line;
use security::quota::rate::{Rate, throttle_time_ms};

use crate::api::Call;
use crate::metrics::meters::{QuotaType, truncate_name};
use crate::replication::peers::is_peer_client_id;

/// One a minute: a client at its quota is throttled all the time.
static THROTTLE_LINES: LineLimit = LineLimit::per_period(1, 60);
/// A fetch that is served although its client is over the quota gets this fraction of a window's bytes.
const OVER_QUOTA_DIVISOR: usize = 8;

impl Call {
    /// Counts a new request, and looks up its quotas. The bytes of a produce are charged whether or not it succeeds.
    #[inline(always)]
    pub(crate) fn record_request(&mut self, bytes: usize) {
        let (connection, client_id) = (&self.connection, self.header.client_id.as_deref());
        connection.traffic.add(Traffic::of_request());
        self.rates = connection.quotas.of_request(
            &connection.shard,
            &self.caller.principal,
            client_id.unwrap_or_default(),
        );
        if self.rates.is_some() && self.is_from_node() {
            self.exempt();
        }
        if self.key == ApiKey::Produce
            && let Some(rate) = self
                .rates
                .as_ref()
                .and_then(|rates| rates.produced.as_ref())
        {
            self.record_usage(QuotaType::Produce, rate, bytes);
        }
    }

    /// Nodes also send the requests of clients: for repairs, dead letters, tiered storage and balancing. The permission
    /// alone does not identify them, because super users have it, and so does every client without an authorizer.
    fn is_from_node(&self) -> bool {
        let client_id = self.client_id();
        (is_peer_client_id(client_id) || client_id == BALANCER_CLIENT_ID)
            && self
                .authorizer()
                .is_allowed_on_cluster(Operation::ClusterAction)
    }

    /// Exempts the request from quotas. Requests between nodes are never throttled.
    pub(crate) fn exempt(&mut self) {
        self.rates = None;
        self.connection.quotas.exempt();
    }

    fn fetch_rate(&self) -> Option<&Rate> {
        self.rates.as_ref()?.fetched.as_ref()
    }

    /// The maximum size of a fetch response: one quota window's worth. `None` while the client is over its quota,
    /// as it can be on a new connection that has not been throttled yet. Connections that were refused take turns at a small
    /// response, because another connection may always be the first to use the quota that they share.
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "it saturates"
    )]
    pub(crate) fn fetch_allowance(&self) -> Option<usize> {
        let Some((rate, rates)) = self.fetch_rate().zip(self.rates.as_ref()) else {
            return Some(usize::MAX);
        };
        let quotas = &self.connection.quotas;
        let window_bytes = (rate.limit * rates.window.as_secs_f64()) as usize;
        let now = clock::monotonic();
        let refused_since = quotas.fetch_refused_since.take().unwrap_or(now);
        let debt = rate.debt(now);
        if debt.is_zero() {
            return Some(window_bytes);
        }
        if quotas.muted_for().is_none() && rate.take_turn(refused_since, now) {
            return Some(window_bytes.div_ceil(OVER_QUOTA_DIVISOR));
        }
        quotas.fetch_refused_since.set(Some(refused_since));
        self.mute(debt);
        None
    }

    pub(crate) fn count_fetched(&self, bytes: impl FnOnce() -> usize) {
        if let Some(rate) = self.fetch_rate() {
            self.record_usage(QuotaType::Fetch, rate, bytes());
        }
    }

    fn record_usage(&self, kind: QuotaType, rate: &Rate, bytes: usize) {
        let throttle_time = rate.take(bytes as f64, clock::monotonic());
        self.mute(throttle_time);
        if let Some(rates) = &self.rates {
            rates.usage.add(kind, bytes as f64, throttle_time);
        }
    }

    pub(crate) fn mute(&self, time: Duration) {
        let before = self.throttle.get();
        if time > before {
            self.throttle.set(time);
            ProcessMetric::ThrottleMicros.add(time.saturating_sub(before).as_micros());
            if before.is_zero() {
                self.report_throttled(time);
            }
        }
        self.connection.quotas.mute(time);
    }

    #[cold]
    fn report_throttled(&self, time: Duration) {
        ProcessMetric::ThrottledRequests.add(1);
        if THROTTLE_LINES.try_acquire_line(clock::monotonic().as_secs()) {
            tracing::info!(
                user = ?one_line(&self.caller.principal),
                client_id = ?truncate_name(self.client_id()),
                api = %self.key.name(),
                throttle_ms = time.as_millis(),
                suppressed_lines = THROTTLE_LINES.take_suppressed(),
                "throttled a client that exceeds its quota"
            );
        }
    }

    /// The throttle time for the response: the longest that any quota requires, including the request time quota.
    pub(crate) fn throttle_time_ms(&self) -> i32 {
        if let Some(rates) = &self.rates {
            self.mute(rates.request_throttle_time());
        }
        match self.throttle.get() {
            Duration::ZERO => 0,
            time => throttle_time_ms(time),
        }
    }
}
