//! The rules between the fields of a workload. Pure.

use anyhow::{Result, bail};

use super::client_config::{ConsumerConfig, ProducerConfig};
use super::content::Content;
use super::sizes::Sizes;
use super::{Workload, events};

const ACTORS_MAX: u64 = 50_000;
const PARTITIONS_MAX: u64 = 1_000_000;
const SECURITY_PROTOCOLS: [&str; 4] = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"];

impl Workload {
    /// Validates the workload as a whole.
    pub(crate) fn check(&self) -> Result<()> {
        let producer = ProducerConfig::new(&self.producer_config)?;
        ConsumerConfig::new(&self.consumer_config)?;
        self.check_topology()?;
        self.check_values()?;
        if let Some(protocol) = &self.security_protocol
            && !SECURITY_PROTOCOLS.contains(&protocol.as_str())
        {
            let protocols = SECURITY_PROTOCOLS.join(", ");
            bail!("securityProtocol must be one of {protocols}");
        }
        if !self.producer_rate.is_finite() || self.producer_rate < 0.0 {
            bail!("the rate must not be negative");
        }
        if self.records.is_none() && self.duration().is_zero() {
            bail!("the run has neither a duration nor a number of records");
        }
        for (name, ratio) in [
            ("abortRatio", self.abort_ratio),
            ("tombstoneRatio", self.tombstone_ratio),
        ] {
            if !(0.0..=1.0).contains(&ratio) {
                bail!("{name} must be between 0 and 1");
            }
        }
        if producer.transactional_id.is_some() {
            if self.transaction_records == 0 {
                bail!("a transaction must have at least one record");
            }
            if !self.is_closed() {
                bail!("transactional producers need arrivals: closed");
            }
        }
        if self.headers > 100 {
            bail!("a record can have at most 100 headers");
        }
        Ok(())
    }

    fn check_values(&self) -> Result<()> {
        match (&self.payload_file, &self.payload_lines) {
            (Some(_), Some(_)) => bail!("set only one of payloadFile and payloadLines"),
            (None, None) if self.content == Content::Json => match self.sizes() {
                Sizes::Fixed(largest) | Sizes::Uniform(_, largest)
                    if (largest as usize) < events::BYTES_MIN =>
                {
                    let smallest = events::BYTES_MIN;
                    bail!("JSON records need at least {smallest} bytes")
                }
                Sizes::Fixed(_) | Sizes::Uniform(..) | Sizes::Normal(..) | Sizes::Lognormal(..) => {
                    Ok(())
                }
            },
            _ => Ok(()),
        }
    }

    fn check_topology(&self) -> Result<()> {
        let topics = u64::from(self.topics());
        let partitions = topics * u64::from(self.partitions_per_topic);
        if topics == 0 || partitions == 0 || partitions > PARTITIONS_MAX {
            bail!("between 1 and {PARTITIONS_MAX} partitions in all");
        }
        let readers = u64::from(self.subscriptions_per_topic)
            .saturating_mul(u64::from(self.consumer_per_subscription));
        let each = u64::from(self.producers_per_topic).saturating_add(readers);
        let actors = topics.saturating_mul(each);
        let actors = actors.saturating_add(u64::from(self.idle_connections));
        if actors == 0 {
            bail!("there are neither producers nor consumers");
        }
        if actors > ACTORS_MAX {
            bail!("{ACTORS_MAX} producers, consumers and connections at most");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_combinations_are_rejected_with_the_reason() {
        for (text, reason) in [
            ("topics: 0", "partitions in all"),
            ("producersPerTopic: 0", "neither producers nor consumers"),
            ("producersPerTopic: 60000", "at most"),
            ("producerRate: -1", "negative"),
            ("testDurationMinutes: 0", "neither a duration"),
            ("{payloadFile: a, payloadLines: b}", "only one"),
            ("{content: json, messageSize: 64}", "at least 65 bytes"),
            ("securityProtocol: TLS", "SASL_SSL"),
            ("abortRatio: 2", "abortRatio"),
            ("producerConfig: {acks: 7}", "acks"),
            ("producerConfig: {transactional.id: t}", "closed"),
        ] {
            let error = Workload::parse(text)
                .unwrap()
                .check()
                .unwrap_err()
                .to_string();
            assert!(error.contains(reason), "{text}: {error}");
        }
        assert!(Workload::default().check().is_ok());
    }
}
