//! A driver file of the OpenMessaging Benchmark for Kafka: client settings beside a workload. Pure,
//! but for reading the file. Settings for that benchmark's own JVM are ignored.

use std::path::Path;

use anyhow::{Result, anyhow};
use serde::Deserialize;

use super::{Settings, Workload, client_config};

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Driver {
    replication_factor: Option<i16>,
    topic_config: String,
    common_config: String,
    producer_config: String,
    consumer_config: String,
}

/// Puts a driver file's settings into the workload; returns the bootstrap servers that it names.
pub(crate) fn apply(path: &Path, workload: &mut Workload) -> Result<Option<String>> {
    let text = std::fs::read_to_string(path);
    let text = text.map_err(|error| anyhow!("{}: {error}", path.display()))?;
    merge(&text, workload).map_err(|error| anyhow!("{}: {error}", path.display()))
}

fn merge(text: &str, workload: &mut Workload) -> Result<Option<String>> {
    // The snippet of an error quotes the file, which may hold passwords.
    let driver = serde_saphyr::from_str::<Driver>(text);
    let driver = driver.map_err(|error| anyhow!("{}", error.without_snippet()))?;
    if driver.replication_factor.is_some() {
        workload.replication_factor = driver.replication_factor;
    }
    let mut common: Settings = client_config::properties(&driver.common_config)?;
    let bootstrap = common.remove("bootstrap.servers");
    workload
        .topic_config
        .extend(client_config::properties(&driver.topic_config)?);
    for (properties, settings) in [
        (&driver.producer_config, &mut workload.producer_config),
        (&driver.consumer_config, &mut workload.consumer_config),
    ] {
        settings.extend(common.clone());
        settings.extend(client_config::properties(properties)?);
    }
    Ok(bootstrap)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_driver_files_settings_reach_the_workload() {
        let text = "
name: Kafka
driverClass: io.openmessaging.benchmark.driver.kafka.KafkaBenchmarkDriver
replicationFactor: 3
reset: true
topicConfig: |
  min.insync.replicas=2
commonConfig: |
  bootstrap.servers=localhost:9092
producerConfig: |
  acks=all
  linger.ms=1
  batch.size=1048576
consumerConfig: |
  auto.offset.reset=earliest
  enable.auto.commit=false
  partition.assignment.strategy=range
";
        let mut workload = Workload::default();
        let bootstrap = merge(text, &mut workload).unwrap();
        assert_eq!(bootstrap.as_deref(), Some("localhost:9092"));
        assert_eq!(workload.replication_factor, Some(3));
        assert_eq!(workload.topic_config["min.insync.replicas"], "2");
        assert_eq!(workload.producer_config["batch.size"], "1048576");
        assert_eq!(workload.consumer_config["auto.offset.reset"], "earliest");
        assert!(workload.check().is_ok());
    }

    #[test]
    fn a_syntax_error_does_not_quote_the_file() {
        let text = "commonConfig: |\n  ssl.key.password=secret\nreplicationFactor: [\n";
        let error = merge(text, &mut Workload::default())
            .unwrap_err()
            .to_string();
        assert!(
            error.contains("line") && !error.contains("secret"),
            "{error}"
        );
    }
}
