//! The HTTP server's view of this node: metrics, health and console access. Shell; runs on the
//! server's threads.
#![expect(clippy::disallowed_types, reason = "no shard takes this lock")]

use std::collections::VecDeque;
use std::future::ready;
use std::mem;
use std::path::Path;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, mpsc};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use arc_swap::ArcSwap;
use config::Settings;
use console::{ConsoleAccess, Names, Node, Peer, Presented, Refusal, User};
use host::directory::volume;
use host::log_dir::LogDirs;
use host::process_metrics::ProcessMetric;
use host::usage::ProcessUsage;
use host::{memory, systemd};
use metadata::image::ClusterImage;
use operations::health::Obstacle;
use quorum::ControlHandle;
use runtime::{clock, tasks};
use security::SharedSecurity;
use security::tls::https::Https;
use serde_json::{Value, json};

use crate::metrics::console_access::TlsClients;
use crate::metrics::exposition::Exposition;
use crate::metrics::meters::TopicCounter;
use crate::metrics::probes::catch_up::CatchUp;
use crate::metrics::probes::stop;
use crate::metrics::pushed::Pushed;
use crate::metrics::series::Scrape;
use crate::metrics::timing::TOTAL;
use crate::metrics::totals::{Totals, Window};
use crate::metrics::{console_access, gather, http, name_access};
use crate::net::close_log;
use crate::shard::mailbox::Lanes;
use crate::shard::{ACCEPTOR, Shard};
use crate::watchdog::BrokerCondition;

const SHARD_TIMEOUT: Duration = Duration::from_secs(5);
const WINDOW: Duration = Duration::from_secs(30);
const HISTORY_SAMPLES: usize = 720;
const SHARD_UNRESPONSIVE: &str = "a shard does not answer";
const NOT_SERVING: &str = "this node does not serve now";

/// The broker state, numbered like Kafka's `BrokerState`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BrokerState {
    Starting = 2,
    Running = 3,
    Stopping = 6,
}

pub(crate) struct Monitor {
    settings: Arc<Settings>,
    security: SharedSecurity,
    lanes: Arc<Lanes<Shard>>,
    io: String,
    dirs: LogDirs,
    condition: Arc<BrokerCondition>,
    state: ArcSwap<BrokerState>,
    /// Set once this node has reached the quorum, to its own controller if it has one.
    joined: OnceLock<Option<ControlHandle>>,
    samples: Mutex<Samples>,
    catch_up: Mutex<CatchUp>,
    tls_clients: TlsClients,
}

#[derive(Default)]
struct Samples {
    last: Totals,
    /// Totals at the start of the current rate window and of the next one.
    window_starts: [Totals; 2],
    history: VecDeque<Value>,
    /// The fraction of the last interval for which each shard was busy.
    busy: Vec<f64>,
    pushed: Pushed,
}

impl Monitor {
    pub(crate) fn new(
        settings: Arc<Settings>,
        security: SharedSecurity,
        lanes: Arc<Lanes<Shard>>,
        io: String,
        dirs: LogDirs,
        condition: Arc<BrokerCondition>,
    ) -> Self {
        Self {
            settings,
            security,
            lanes,
            io,
            dirs,
            condition,
            state: ArcSwap::from_pointee(BrokerState::Starting),
            joined: OnceLock::new(),
            samples: Mutex::default(),
            catch_up: Mutex::default(),
            tls_clients: TlsClients::default(),
        }
    }

    /// Sets the broker state, and notifies systemd if it is listening.
    pub(crate) fn set_state(&self, state: BrokerState) {
        self.state.store(Arc::new(state));
        let notification = if state == BrokerState::Running {
            systemd::READY
        } else {
            systemd::STOPPING
        };
        if let Err(error) = systemd::notify(notification) {
            tracing::warn!("failed to notify the service manager: {error}");
        }
    }

    pub(crate) fn set_joined(&self, controller: Option<ControlHandle>) {
        self.joined.get_or_init(|| controller);
    }

    fn state(&self) -> BrokerState {
        **self.state.load()
    }

    fn samples(&self) -> MutexGuard<'_, Samples> {
        self.samples.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn not_running(&self) -> Option<&'static str> {
        match self.state() {
            BrokerState::Starting => Some("it is starting"),
            BrokerState::Stopping => Some("it is stopping"),
            BrokerState::Running => None,
        }
    }

    /// Starts `query` on a shard.
    fn query_shard<T: Send + 'static, F: Future<Output = T> + 'static>(
        &self,
        index: usize,
        query: fn(Rc<Shard>) -> F,
    ) -> mpsc::Receiver<T> {
        let (reply, receiver) = mpsc::channel();
        self.lanes.send(index, move |shard| {
            let result = query(Rc::clone(shard));
            let respond = async move {
                let result = result.await;
                // Another thread frees the result, so the heap's total would fall with every query.
                runtime::heap::publish_thread();
                drop(reply.send(result));
            };
            tasks::spawn(respond).detach();
        });
        receiver
    }

    /// Runs `query` on every shard. Returns `None` during startup or if a shard times out.
    fn query_shards<T: Send + 'static, F: Future<Output = T> + 'static>(
        &self,
        query: fn(Rc<Shard>) -> F,
    ) -> Option<Vec<T>> {
        if self.state() == BrokerState::Starting {
            return None;
        }
        let shards = 0..self.lanes.shards();
        let receivers: Vec<_> = shards.map(|index| self.query_shard(index, query)).collect();
        receivers
            .iter()
            .map(|receiver| receiver.recv_timeout(SHARD_TIMEOUT).ok())
            .collect()
    }

    fn totals(&self) -> Option<Totals> {
        let shards = self.query_shards(|shard| ready(gather::counters(&shard)))?;
        let mut totals = Totals {
            at: clock::monotonic(),
            tallies: ProcessMetric::all(),
            ..Totals::default()
        };
        shards.into_iter().for_each(|counters| totals.add(counters));
        Some(totals)
    }

    /// The file system of each log directory, or `None` if the directory is offline.
    fn volumes(&self) -> Vec<(&Path, Option<host::directory::Volume>)> {
        let volumes = self.dirs.iter().map(|dir| {
            let is_online = !dir.has_failed() && dir.path.is_dir();
            let volume = is_online.then(|| volume(&dir.path).unwrap_or_default());
            (dir.path.as_path(), volume)
        });
        volumes.collect()
    }

    fn image_and_settings(&self) -> Option<(Arc<ClusterImage>, Arc<Settings>)> {
        self.query_shards(|shard| {
            ready((
                shard.image().shared(),
                Arc::clone(&shard.current_settings.borrow()),
            ))
        })?
        .pop()
    }

    /// Fails if the caller could not try its credentials on a listener.
    fn check_address(&self, peer: Peer) -> anyhow::Result<()> {
        let limits = self.query_shards(|shard| ready(shard.clients.counts.limits()));
        // the first shard accepts the connections
        let limits = limits.as_deref().and_then(<[_]>::first);
        ensure!(
            !limits.context(NOT_SERVING)?.blocks(peer.address.ip()),
            "the listeners accept no connection from this address: see max.connections.per.ip.overrides"
        );
        Ok(())
    }
}

impl Node for Monitor {
    fn metrics(&self, names: Names) -> Option<String> {
        let (image, settings) = self.image_and_settings()?;
        let shards = self.query_shards(gather::snapshot)?;
        let mut samples = self.samples();
        let mut out = Exposition {
            text: String::new(),
            series_max: settings.monitoring.series_max,
            names,
        };

        let scrape = Scrape {
            settings: &settings,
            image: &image,
            security: &self.security.load_full(),
            window: Window {
                before: &samples.window_starts[0],
                now: &self.totals()?,
            },
            shards: &shards,
            logs: shards
                .iter()
                .flat_map(|shard| shard.logs.iter().copied())
                .collect(),
            process: ProcessUsage::read(),
            volumes: self.volumes(),
            condition: &self.condition,
            state: self.state(),
            io: &self.io,
        };
        scrape.write(&mut out);
        samples.pushed.take_queued(out.series_max);
        if names == Names::Shown {
            samples.pushed.write(&mut out);
        }
        Some(out.text)
    }

    fn names_for(&self, peer: Peer, presented: &Presented) -> Result<Names, Refusal> {
        let (image, _) = self.image_and_settings().ok_or(Refusal::Unavailable)?;
        let is_enforced = self
            .settings
            .access
            .enforced(!image.acls.is_empty())
            .is_some();
        if is_enforced && (presented.authorization.is_some() || !presented.certificates.is_empty())
        {
            self.check_address(peer)
                .map_err(|error| Refusal::Forbidden(error.to_string()))?;
        }
        let security = self.security.load_full();
        name_access::decide(&self.settings, &security, &image, peer, presented)
    }

    fn liveness_failure(&self) -> Option<&'static str> {
        (self.state() == BrokerState::Running && self.image_and_settings().is_none())
            .then_some(SHARD_UNRESPONSIVE)
    }

    fn readiness_failure(&self) -> Option<String> {
        if let Some(reason) = self.not_running() {
            return Some(reason.to_owned());
        }
        if self.condition.is_replaced() {
            return Some("it is fenced, and cannot follow the metadata".to_owned());
        }
        if self.dirs.iter().all(|dir| dir.has_failed()) {
            return Some("its log directories have failed".to_owned());
        }
        let Some((image, settings)) = self.image_and_settings() else {
            return Some(SHARD_UNRESPONSIVE.to_owned());
        };
        if settings.cluster.has_broker && !image.is_active(settings.node_id) {
            return Some("it is fenced".to_owned());
        }
        // A disruption budget must not count on a controller that is still replacing its former voter.
        if let Some(Some(controller)) = self.joined.get()
            && settings.cluster.auto_joins_quorum
            && !controller.has_been_voter()
        {
            return Some("it has not joined the voters yet".to_owned());
        }
        let mut catch_up = self.catch_up.lock().unwrap_or_else(PoisonError::into_inner);
        let has_failed_directory = self.dirs.iter().any(|dir| dir.has_failed());
        let behind = catch_up.update(&image, settings.node_id, has_failed_directory);
        (behind > 0)
            .then(|| format!("it is catching up: {behind} of its replicas are not in sync yet"))
    }

    fn obstacles_to_stopping(&self) -> Vec<Obstacle> {
        if self.joined.get().is_none() {
            // It serves no client, and may never be able to join, so a hook must not wait for it.
            return vec![Obstacle {
                message: "it is starting".to_owned(),
                is_unavoidable: true,
            }];
        }
        if let Some(reason) = self.not_running() {
            return vec![Obstacle::temporary(reason)];
        }
        let findings = self.query_shard(ACCEPTOR, stop::check_cluster);
        match findings.recv_timeout(stop::CHECK_TIME_MAX + SHARD_TIMEOUT) {
            Ok(findings) => findings.obstacles(),
            Err(_) => vec![Obstacle::temporary(SHARD_UNRESPONSIVE)],
        }
    }

    fn sample(&self) {
        // Notices the first catch-up even if no probe asks at that time.
        self.readiness_failure();
        let samples = &mut *self.samples();
        let Some(now) = self.totals() else { return };
        let window = Window {
            before: &samples.last,
            now: &now,
        };
        let [records, bytes_in, bytes_out] = [
            TopicCounter::MessagesIn,
            TopicCounter::BytesIn,
            TopicCounter::BytesOut,
        ]
        .map(|what| window.rate(|totals| totals.all_topics[what as usize] as f64));
        let [p50, p99] = window.quantiles_ms("Produce", TOTAL, [0.5, 0.99]);
        samples.busy = window.busy().collect();
        let busy = window.busy().fold(0.0, f64::max);
        if samples.history.len() == HISTORY_SAMPLES {
            samples.history.pop_front();
        }
        samples.history.push_back(json!({
            "time": clock::now_ms(), "records": records, "bytesIn": bytes_in, "bytesOut": bytes_out,
            "p50": p50, "p99": p99, "busy": busy,
        }));
        if now.at >= samples.window_starts[1].at + WINDOW {
            samples.window_starts[0] = mem::replace(&mut samples.window_starts[1], now.clone());
        }
        samples.last = now;
        samples
            .pushed
            .take_queued(self.settings.monitoring.series_max);
    }

    fn history(&self) -> Value {
        self.samples().history.iter().cloned().collect()
    }

    fn shard_load(&self) -> Option<Value> {
        let shards = self.query_shards(gather::work_and_connections)?;
        let busy = self.samples().busy.clone();
        let shards = shards.iter().enumerate().map(|(index, (work, connections))| {
            json!({"busy": busy.get(index), "leaders": work.leaders, "replicas": work.replicas, "connections": connections})
        });
        Some(json!({"node": self.settings.node_id, "shards": shards.collect::<Value>()}))
    }

    fn tls(&self) -> Option<Https> {
        http::tls(&self.settings, &self.security.load())
    }

    fn host_names(&self) -> Vec<String> {
        let listeners = self.settings.listeners.iter();
        let advertised = listeners.map(|listener| &listener.advertised_host);
        let configured = &self.settings.monitoring.console_hosts;
        advertised.chain(configured).cloned().collect()
    }

    fn access(&self, peer: Peer) -> anyhow::Result<ConsoleAccess> {
        // in this order the settings are at least as new as the security that was loaded from them
        let security = self.security.load_full();
        let (image, now) = self.image_and_settings().context(NOT_SERVING)?;
        self.check_address(peer)?;
        console_access::route_for(
            &self.settings,
            &now,
            &security,
            &self.tls_clients,
            &image.acls,
            peer,
        )
    }

    fn check_host_acls(&self, peer: Peer, user: &User) -> anyhow::Result<()> {
        let (image, _) = self.image_and_settings().context(NOT_SERVING)?;
        let Some(authorizer) = self.settings.access.enforced(!image.acls.is_empty()) else {
            return Ok(());
        };
        ensure!(
            !console_access::bypasses_host_acls(authorizer, &image.acls, peer, user),
            "the console would bypass an ACL that names a host: use a Kafka client"
        );
        Ok(())
    }

    fn release_freed_memory(&self) {
        memory::release_freed();
    }

    fn log_failed_authentication(&self, peer: Peer, reason: &str) {
        let event = format!("console authentication failed: {reason}");
        close_log::closed(peer.address, &event);
    }
}
