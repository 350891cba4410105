//! The HTTP server's view of this node: metrics, health and console access. Shell; runs on the
//! server's threads.
#![expect(clippy::disallowed_types, reason = "no shard takes this lock")]

use std::collections::VecDeque;
use std::future::ready;
use std::mem;
use std::rc::Rc;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use arc_swap::ArcSwap;
use config::Settings;
use console::{Entrance, Node, Peer, User};
use host::directory::volume;
use host::log_dir::LogDirs;
use host::tally::Tally;
use host::usage::ProcessUsage;
use host::{memory, systemd};
use metadata::image::ClusterImage;
use runtime::{clock, tasks};
use security::SharedSecurity;
use security::tls::https::Https;
use serde_json::{Value, json};

use crate::metrics::console_access::TlsClients;
use crate::metrics::exposition::Exposition;
use crate::metrics::meters::OfTopic;
use crate::metrics::pushed::Pushed;
use crate::metrics::series::Scrape;
use crate::metrics::timing::WHOLE;
use crate::metrics::totals::{Totals, Window};
use crate::metrics::{console_access, gather, http};
use crate::net::close_log;
use crate::shard::Shard;
use crate::shard::mailbox::Lanes;

const SHARD_TIMEOUT: Duration = Duration::from_secs(5);
const WINDOW: Duration = Duration::from_secs(30);
const HISTORY_SAMPLES: usize = 720;
const HANGS: &str = "a shard does not answer";
const NOT_SERVING: &str = "this node does not serve now";

/// The broker state, numbered like Kafka's `BrokerState`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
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
    stage: ArcSwap<Stage>,
    past: Mutex<Past>,
    tls_clients: TlsClients,
}

#[derive(Default)]
struct Past {
    last: Totals,
    /// Totals at the start of the current rate window and of the next one.
    marks: [Totals; 2],
    history: VecDeque<Value>,
    pushed: Pushed,
}

impl Monitor {
    pub(crate) fn new(
        settings: Arc<Settings>,
        security: SharedSecurity,
        lanes: Arc<Lanes<Shard>>,
        io: String,
        dirs: LogDirs,
    ) -> Self {
        Self {
            settings,
            security,
            lanes,
            io,
            dirs,
            stage: ArcSwap::from_pointee(Stage::Starting),
            past: Mutex::default(),
            tls_clients: TlsClients::default(),
        }
    }

    /// Sets the broker state, and notifies systemd if it is listening.
    pub(crate) fn enter(&self, stage: Stage) {
        self.stage.store(Arc::new(stage));
        let state = if stage == Stage::Running {
            systemd::READY
        } else {
            systemd::STOPPING
        };
        if let Err(error) = systemd::notify(state) {
            tracing::warn!("failed to notify the service manager: {error}");
        }
    }

    fn stage(&self) -> Stage {
        **self.stage.load()
    }

    fn past(&self) -> MutexGuard<'_, Past> {
        self.past.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `query` on every shard. Returns `None` during startup or if a shard times out.
    fn query_shards<T: Send + 'static, F: Future<Output = T> + 'static>(
        &self,
        query: fn(Rc<Shard>) -> F,
    ) -> Option<Vec<T>> {
        if self.stage() == Stage::Starting {
            return None;
        }
        let mut receivers = Vec::new();
        for index in 0..self.lanes.shards() {
            let (reply, receiver) = mpsc::channel();
            self.lanes.tell(index, move |shard| {
                let result = query(Rc::clone(shard));
                tasks::spawn(async move { drop(reply.send(result.await)) }).detach();
            });
            receivers.push(receiver);
        }
        receivers
            .iter()
            .map(|receiver| receiver.recv_timeout(SHARD_TIMEOUT).ok())
            .collect()
    }

    fn totals(&self) -> Option<Totals> {
        let shards = self.query_shards(|shard| ready(gather::counted(&shard)))?;
        let mut totals = Totals {
            at: clock::monotonic(),
            tallies: Tally::all(),
            ..Totals::default()
        };
        shards.into_iter().for_each(|counted| totals.add(counted));
        Some(totals)
    }

    fn image_and_settings(&self) -> Option<(Arc<ClusterImage>, Arc<Settings>)> {
        self.query_shards(|shard| ready((shard.image(), Arc::clone(&shard.settings_now.borrow()))))?
            .pop()
    }
}

impl Node for Monitor {
    fn metrics(&self) -> Option<String> {
        let ((image, settings), shards, mut past) = (
            self.image_and_settings()?,
            self.query_shards(gather::listed)?,
            self.past(),
        );
        let mut out = Exposition {
            text: String::new(),
            series_max: settings.monitoring.series_max,
        };

        let scrape = Scrape {
            settings: &settings,
            image: &image,
            window: Window {
                before: &past.marks[0],
                now: &self.totals()?,
            },
            shards: &shards,
            logs: shards
                .iter()
                .flat_map(|shard| shard.logs.iter().copied())
                .collect(),
            process: ProcessUsage::read(),
            volumes: self
                .dirs
                .iter()
                .map(|dir| {
                    (
                        dir.path.as_path(),
                        (!dir.has_failed() && dir.path.is_dir())
                            .then(|| volume(&dir.path).unwrap_or_default()),
                    )
                })
                .collect(),
            stage: self.stage(),
            io: &self.io,
        };
        scrape.write(&mut out);
        past.pushed.take_queued(out.series_max);
        past.pushed.write(&mut out);
        Some(out.text)
    }

    fn liveness_failure(&self) -> Option<&'static str> {
        (self.stage() == Stage::Running && self.image_and_settings().is_none()).then_some(HANGS)
    }

    fn readiness_failure(&self) -> Option<&'static str> {
        match self.stage() {
            Stage::Starting => Some("it is starting"),
            Stage::Stopping => Some("it is stopping"),
            Stage::Running if self.dirs.iter().all(|dir| dir.has_failed()) => {
                Some("its log directories have failed")
            }
            Stage::Running => self
                .image_and_settings()
                .map_or(Some(HANGS), |(image, settings)| {
                    (settings.cluster.has_broker && !image.is_active(settings.node_id))
                        .then_some("it is fenced")
                }),
        }
    }

    fn sample(&self) {
        let past = &mut *self.past();
        let Some(now) = self.totals() else { return };
        let window = Window {
            before: &past.last,
            now: &now,
        };
        let [records, bytes_in, bytes_out] =
            [OfTopic::MessagesIn, OfTopic::BytesIn, OfTopic::BytesOut]
                .map(|what| window.rate(|totals| totals.all_topics[what as usize] as f64));
        let ([p50, p99], busy) = (
            window.quantiles_ms("Produce", WHOLE, [0.5, 0.99]),
            window.busy().fold(0.0, f64::max),
        );
        if past.history.len() == HISTORY_SAMPLES {
            past.history.pop_front();
        }
        past.history.push_back(json!({
            "time": clock::now_ms(), "records": records, "bytesIn": bytes_in, "bytesOut": bytes_out,
            "p50": p50, "p99": p99, "busy": busy,
        }));
        if now.at >= past.marks[1].at + WINDOW {
            past.marks[0] = mem::replace(&mut past.marks[1], now.clone());
        }
        past.last = now;
        past.pushed.take_queued(self.settings.monitoring.series_max);
    }

    fn history(&self) -> Value {
        self.past().history.iter().cloned().collect()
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

    fn entrance(&self, peer: Peer) -> anyhow::Result<Entrance> {
        // in this order the settings are at least as new as the security that was loaded from them
        let security = self.security.load_full();
        let (_, now) = self.image_and_settings().context(NOT_SERVING)?;
        let limits = self.query_shards(|shard| ready(shard.clients.counts.limits()));
        // the first shard accepts the connections
        let limits = limits.as_deref().and_then(<[_]>::first);
        ensure!(
            !limits.context(NOT_SERVING)?.blocks(peer.address.ip()),
            "the listeners accept no connection from this address: see max.connections.per.ip.overrides"
        );
        console_access::entrance(&self.settings, &now, &security, &self.tls_clients, peer)
    }

    fn check_host_acls(&self, peer: Peer, user: &User) -> anyhow::Result<()> {
        let Some(authorizer) = &self.settings.access.authorizer else {
            return Ok(());
        };
        let (image, _) = self.image_and_settings().context(NOT_SERVING)?;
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
