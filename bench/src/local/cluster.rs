//! Brokers that run as child processes on free loopback ports. Shell.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Result, anyhow, bail};
use runtime::ring::{Ring, RingOptions};
use runtime::{clock, tasks};

use super::affinity;
use super::formatting::{LOG_DIRECTORY, format};
use super::kafka::Kafka;
use super::layout::{Layout, Placement};
use super::settings::{self, HOST, Ports};
use super::site::Site;
use super::time::{since, sleep};
use crate::client::cluster::identity;
use crate::client::connector::Connector;
use crate::run::options::RunOptions;
use crate::workload::Settings;

/// The default ports of an installed broker, which may be stopped only for a moment.
const SERVICE_PORTS: [u16; 3] = [9092, 9093, 9644];
const START_TIMEOUT: Duration = Duration::from_mins(2);
/// Short, because the time until a broker is ready is one of the figures.
pub(super) const RETRY_BACKOFF: Duration = Duration::from_millis(2);
/// The default of `millrace.journal.bytes`, which each shard allocates at startup.
const JOURNAL_BYTES: u64 = 64 << 20;
const LOG_TAIL_BYTES: u64 = 4096;
const LOG_TAIL_LINES: usize = 5;

/// Dropping it kills the brokers and deletes their data.
#[derive(Debug)]
pub(super) struct Cluster<'a> {
    pub(super) site: &'a Site<'a>,
    layout: Layout,
    /// Runs instead of Millrace.
    kafka: Option<&'a Kafka>,
    settings: Settings,
    placement: Option<Placement>,
    id: String,
    ports: Vec<Ports>,
    directory: PathBuf,
    brokers: Vec<Child>,
}

impl<'a> Cluster<'a> {
    /// Starts brokers on empty directories, and waits until they are ready.
    pub(super) fn start(site: &'a Site<'a>, layout: Layout) -> Result<Self> {
        Self::start_with(site, layout, None, Settings::new())
    }

    /// The same for either product, with more settings. The user's overrides come last.
    pub(super) fn start_with(
        site: &'a Site<'a>,
        layout: Layout,
        kafka: Option<&'a Kafka>,
        settings: Settings,
    ) -> Result<Self> {
        site.check_interrupted()?;
        let journal_bytes = layout.all_shards() as u64 * JOURNAL_BYTES;
        if journal_bytes > site.usable_bytes() {
            bail!(
                "too little disk space for the journals of {} shards, {} MiB",
                layout.all_shards(),
                journal_bytes >> 20
            );
        }
        let ports = free_ports(layout.brokers);
        let ports = ports.map_err(|error| anyhow!("no free port on {HOST}: {error}"))?;
        let id = cluster_id();
        let directory = site.directory.join(&id);
        fs::create_dir(&directory).map_err(|error| anyhow!("{}: {error}", directory.display()))?;
        let mut cluster = Self {
            site,
            layout,
            kafka,
            settings,
            placement: layout.placement(&site.cores),
            id,
            ports,
            directory,
            brokers: Vec::new(),
        };
        cluster.launch()?;
        Ok(cluster)
    }

    /// Starts the brokers on the data that they have, and waits until they are ready.
    pub(super) fn launch(&mut self) -> Result<()> {
        for index in 0..self.layout.brokers {
            if let Some(placement) = &self.placement {
                affinity::restrict_to(&placement.brokers[index])?;
            }
            let binary = match self.kafka {
                Some(_) => "Apache Kafka".to_owned(),
                None => self.site.binary.display().to_string(),
            };
            let broker = self.spawn(index);
            let broker = broker.map_err(|error| anyhow!("cannot start {binary}: {error}"))?;
            self.brokers.push(broker);
        }
        if let Some(placement) = &self.placement {
            affinity::restrict_to(&placement.generator)?;
        }
        self.wait_until_ready()
    }

    fn spawn(&self, index: usize) -> io::Result<Child> {
        let mut settings = settings::of_broker(index, &self.ports, &self.id);
        let is_pinned = self.placement.is_some();
        settings.insert("millrace.pin.cores".to_owned(), is_pinned.to_string());
        settings.extend(self.settings.clone());
        settings.extend(self.site.machine.broker_overrides.clone());
        let log = File::create(self.log_path(index))?;
        let data = self.directory.join(format!("broker-{}", index + 1));
        let mut command = match self.kafka {
            Some(kafka) => kafka.command(settings, &data, self.layout.shards)?,
            None => self.millrace_command(&settings, &data)?,
        };
        command.stdin(Stdio::null());
        command.stdout(log.try_clone()?).stderr(log);
        host::child::bind_to_this_process(&mut command).spawn()
    }

    fn millrace_command(&self, settings: &Settings, data: &Path) -> io::Result<Command> {
        let mut storage_tool = Command::new(&self.site.binary);
        storage_tool.arg("storage").env_clear();
        format(storage_tool, settings.clone(), data)?;
        let mut command = Command::new(&self.site.binary);
        command.args(["start", "--shards", &self.layout.shards.to_string()]);
        command.arg("--data").arg(data.join(LOG_DIRECTORY));
        for (name, value) in settings {
            command.arg("--override").arg(format!("{name}={value}"));
        }
        // KAFKA_* and MILLRACE_* variables are broker settings.
        command.env_clear().current_dir(data);
        Ok(command)
    }

    /// Confines all threads of each broker to one core for each shard. Returns whether the generator
    /// runs on other cores.
    pub(super) fn confine_brokers(&self) -> Result<bool> {
        let Some(placement) = &self.placement else {
            return Ok(false);
        };
        for (broker, cores) in self.brokers.iter().zip(&placement.brokers) {
            affinity::restrict_process(broker.id(), &cores[..self.layout.shards])?;
        }
        Ok(self.layout.busy_threads() <= self.site.cores.count)
    }

    fn wait_until_ready(&mut self) -> Result<()> {
        let ring = new_ring()?;
        let began = clock::monotonic();
        for index in 0..self.ports.len() {
            while !tasks::block_on(&ring, Box::pin(self.is_ready(&ring, index))) {
                self.check_running()?;
                self.site.check_interrupted()?;
                if since(began) > START_TIMEOUT {
                    let what = format!("is not ready after {} s", START_TIMEOUT.as_secs());
                    return Err(self.failure(index, &what));
                }
                sleep(RETRY_BACKOFF);
            }
        }
        Ok(())
    }

    /// Whether the broker knows all others. The cluster id proves that the port is still ours.
    async fn is_ready(&self, ring: &Ring, index: usize) -> bool {
        let Ok(mut connection) = self.connector(index).open_any(ring).await else {
            return false;
        };
        identity(&mut connection).await.is_ok_and(|found| {
            found.brokers == self.layout.brokers && found.cluster_id.as_ref() == Some(&self.id)
        })
    }

    fn connector(&self, index: usize) -> Connector {
        Connector {
            bootstrap: format!("{HOST}:{}", self.ports[index].client),
            security: self.site.security.clone(),
        }
    }

    /// The options of a run against this cluster.
    pub(super) fn options(&self) -> RunOptions {
        RunOptions {
            threads: Some(self.layout.generator_threads),
            broker_pids: self.brokers.iter().map(Child::id).collect(),
            // They go with the cluster's directory.
            keep_topics: true,
            quiet: true,
            ..RunOptions::new(self.connector(0))
        }
    }

    /// Fails with the end of its log if a broker has exited.
    pub(super) fn check_running(&mut self) -> Result<()> {
        for index in 0..self.brokers.len() {
            if let Ok(Some(status)) = self.brokers[index].try_wait() {
                return Err(self.failure(index, &format!("has stopped ({status})")));
            }
        }
        Ok(())
    }

    /// Sends SIGKILL to all brokers and waits for them.
    pub(super) fn kill(&mut self) {
        for broker in &mut self.brokers {
            // It does not matter if the broker has already exited.
            drop(broker.kill());
        }
        for mut broker in self.brokers.drain(..) {
            drop(broker.wait());
        }
    }

    fn failure(&self, index: usize, what: &str) -> anyhow::Error {
        let id = index + 1;
        match log_tail(&self.log_path(index)) {
            Ok(tail) if !tail.is_empty() => anyhow!("broker {id} {what}; its log ends with:{tail}"),
            Ok(_) | Err(_) => anyhow!("broker {id} {what}, and has logged nothing"),
        }
    }

    fn log_path(&self, index: usize) -> PathBuf {
        self.directory.join(format!("broker-{}.log", index + 1))
    }
}

impl Drop for Cluster<'_> {
    fn drop(&mut self) {
        self.kill();
        // The site reports what is left in the end.
        drop(fs::remove_dir_all(&self.directory));
        // Commit the deletion now, so that it does not disturb the next measurement.
        drop(File::open(&self.site.directory).and_then(|parent| parent.sync_all()));
        if self.placement.is_some() {
            drop(affinity::restrict_to(&self.site.cores.allowed));
        }
    }
}

pub(super) fn new_ring() -> Result<Ring> {
    Ring::new(&RingOptions::default()).map_err(|error| anyhow!("no ring: {error}"))
}

/// 16 random bytes in URL-safe base64, whose last digit holds only two bits.
fn cluster_id() -> String {
    let digits = std::iter::repeat_with(fastrand::alphanumeric).take(21);
    digits.chain(['A']).collect()
}

fn free_ports(brokers: usize) -> io::Result<Vec<Ports>> {
    // Each stays bound until all are chosen, so that they differ.
    let mut listeners = Vec::new();
    let mut next = || loop {
        let listener = TcpListener::bind((HOST, 0))?;
        let port = listener.local_addr()?.port();
        listeners.push(listener);
        if !SERVICE_PORTS.contains(&port) {
            return io::Result::Ok(port);
        }
    };
    let of_broker = |_| {
        Ok(Ports {
            client: next()?,
            controller: next()?,
        })
    };
    (0..brokers).map(of_broker).collect()
}

/// The last lines of a log, each indented on a new line.
fn log_tail(path: &Path) -> io::Result<String> {
    let mut file = File::open(path)?;
    let start = file.metadata()?.len().saturating_sub(LOG_TAIL_BYTES);
    file.seek(SeekFrom::Start(start))?;
    let mut bytes = Vec::new();
    file.take(LOG_TAIL_BYTES).read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    let skipped = text.lines().count().saturating_sub(LOG_TAIL_LINES);
    let lines = text.lines().skip(skipped).map(host::escape::escaped);
    Ok(lines.map(|line| format!("\n    {line}")).collect())
}
