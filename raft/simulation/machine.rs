//! A common interface for the two kinds of nodes: Millrace's, and the model of Kafka's.

use std::time::Duration;

use raft::{EpochState, Input, Node, Output, Reply};

use super::kafka::KafkaVoter;
use super::stored::{Record, records};

/// The result of one input to a machine.
#[derive(Debug, Default)]
pub(crate) struct Step {
    pub(crate) records: Vec<Record>,
    /// Responses that are sent before the records are durable. Only Kafka's leaders send these.
    pub(crate) early: Vec<Reply>,
    pub(crate) output: Output,
}

#[derive(Debug)]
pub(crate) enum Machine {
    Millrace(Box<Node>),
    Kafka(Box<KafkaVoter>),
}

impl Machine {
    /// An error means that a Kafka process would terminate, and gives the reason.
    pub(crate) fn step(
        &mut self,
        now: Duration,
        input: Input,
        retained_batches: usize,
    ) -> Result<Step, String> {
        match self {
            Self::Millrace(node) => {
                let output = node.step(now, input);
                let records = output
                    .persist
                    .as_ref()
                    .map(|write| records(write, retained_batches));
                Ok(Step {
                    records: records.unwrap_or_default(),
                    early: Vec::new(),
                    output,
                })
            }
            Self::Kafka(voter) => voter.step(now, input),
        }
    }

    pub(crate) fn epoch_state(&self) -> EpochState {
        match self {
            Self::Millrace(node) => node.epoch_state(),
            Self::Kafka(voter) => voter.epoch_state(),
        }
    }

    /// Everything before it is committed, as far as this machine knows.
    pub(crate) fn committed(&self) -> i64 {
        match self {
            Self::Millrace(node) => node.status().committed,
            Self::Kafka(voter) => voter.committed(),
        }
    }

    pub(crate) fn next_tick(&self) -> Duration {
        match self {
            Self::Millrace(node) => node.next_tick(),
            Self::Kafka(voter) => voter.next_tick(),
        }
    }
}
