//! A driver file of the OpenMessaging Benchmark for Kafka: client settings beside a workload. Pure,
//! but for reading the file. Settings for that benchmark's own JVM are ignored.

use std::path::Path;

use anyhow::{Result, anyhow};
use serde::Deserialize;

use super::{Settings, Workload, client_config, yaml_file};

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Driver {
    replication_factor: Option<i16>,
    topic_config: String,
    common_config: String,
    producer_config: String,
    consumer_config: String,
}

const WARM_UP_MINUTES: f64 = 1.0;

/// The keys of a workload file for which that benchmark's defaults differ from ours.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct OptionalKeys {
    groups: Option<bool>,
    commit_after_fetch: Option<bool>,
    warmup_duration_minutes: Option<f64>,
}

/// Reads a workload file with that benchmark's defaults.
pub(crate) fn parse_workload(text: &str) -> Result<Workload> {
    let mut workload = Workload::parse(text)?;
    let given: OptionalKeys = yaml_file::parse(text)?;
    workload.groups = given.groups.unwrap_or(true);
    workload.commit_after_fetch = given.commit_after_fetch.unwrap_or(true);
    workload.warmup_duration_minutes = given.warmup_duration_minutes.unwrap_or(WARM_UP_MINUTES);
    workload.backlog_drain_ratio.get_or_insert(1.0);
    let auto_commit = workload
        .consumer_config
        .entry("enable.auto.commit".to_owned());
    auto_commit.or_insert_with(|| false.to_string());
    Ok(workload)
}

/// Puts a driver file's settings into the workload; returns the bootstrap servers that it names.
pub(crate) fn apply(path: &Path, workload: &mut Workload) -> Result<Option<String>> {
    let text = yaml_file::read(path)?;
    merge(&text, workload).map_err(|error| anyhow!("{}: {error}", path.display()))
}

fn merge(text: &str, workload: &mut Workload) -> Result<Option<String>> {
    // The snippet of an error quotes the file, which may hold passwords.
    let driver = yaml_file::parse::<Driver>(text);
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
    fn numbers_and_booleans_may_be_quoted() {
        let mut workload = parse_workload("{topics: '4', groups: 'false'}").unwrap();
        merge(r#"replicationFactor: "3""#, &mut workload).unwrap();
        assert_eq!(
            (
                workload.topics,
                workload.groups,
                workload.replication_factor
            ),
            (4, false, Some(3))
        );
    }

    #[test]
    fn a_workload_has_a_warm_up_and_groups_unless_it_says_otherwise() {
        for (text, groups, seconds) in [
            ("topics: 1", true, 60),
            ("{groups: false, warmupDurationMinutes: 0}", false, 0),
        ] {
            let workload = parse_workload(text).unwrap();
            assert_eq!(
                (workload.groups, workload.warm_up().as_secs()),
                (groups, seconds)
            );
        }
    }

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
