//! How a run is made, apart from what it does. Pure.

use std::path::PathBuf;
use std::time::Duration;

use config::client_properties::Properties;

use anyhow::{Context as _, Result};

use crate::client::connector::Connector;
use crate::measure::brokers::Sources;
use crate::remote::coordinator::Workers;

#[derive(Debug, Clone)]
pub(crate) struct RunOptions {
    pub(crate) connector: Connector,
    /// The threads of this process, or of each worker. By default, one for each core.
    pub(crate) threads: Option<usize>,
    /// How much longer than planned the warm-up may wait for a steady state.
    pub(crate) until_steady: Option<Duration>,
    /// With workers, this process generates no load itself.
    pub(crate) workers: Option<Workers>,
    /// Brokers on this machine, whose resource usage is reported.
    pub(crate) broker_pids: Vec<u32>,
    /// The metrics endpoints of brokers on other machines, for the same purpose.
    pub(crate) broker_metrics: Vec<String>,
    /// Those of `--command-config`, whose stores are used to scrape over HTTPS.
    pub(crate) client_properties: Properties,
    pub(crate) report: Option<PathBuf>,
    pub(crate) keep_topics: bool,
    /// How long to retry an unavailable broker before giving up on it.
    pub(crate) give_up: Duration,
    pub(crate) json: bool,
    pub(crate) quiet: bool,
    /// Commands that are run while the load is on, and when.
    pub(crate) faults: Vec<Fault>,
}

impl RunOptions {
    /// One thread in this process, no report and no faults.
    pub(crate) fn new(connector: Connector) -> Self {
        Self {
            connector,
            threads: Some(1),
            until_steady: None,
            workers: None,
            broker_pids: Vec::new(),
            broker_metrics: Vec::new(),
            client_properties: Properties::new(),
            report: None,
            keep_topics: false,
            give_up: Duration::from_secs(10),
            json: false,
            quiet: false,
            faults: Vec::new(),
        }
    }

    pub(crate) fn cost_sources(&self) -> Sources<'_> {
        Sources {
            pids: &self.broker_pids,
            metrics: &self.broker_metrics,
            properties: &self.client_properties,
        }
    }
}

/// A command of the shell at a moment of the run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Fault {
    pub(crate) at: Duration,
    pub(crate) command: String,
}

impl std::str::FromStr for Fault {
    type Err = anyhow::Error;

    /// `30s: kill -9 1234`
    fn from_str(text: &str) -> Result<Self> {
        let (at, command) = text.split_once(':').context("TIME: COMMAND")?;
        Ok(Self {
            at: crate::workload::units::duration(at)?,
            command: command.trim().to_owned(),
        })
    }
}
