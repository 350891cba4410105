//! The settings of producers and consumers under the names and with the defaults that Kafka's
//! Java clients have. Pure. A name that would have an effect there and has none here is rejected.

use std::collections::BTreeMap;

use protocol::records::Compression;

use super::Workload;

/// Brokers remember this many batches of an idempotent producer. With more in flight, they could be
/// stored out of order.
const IDEMPOTENT_IN_FLIGHT_MAX: u32 = 5;

/// Accepted and without effect: the load generator decides these itself.
const WITHOUT_EFFECT: [&str; 22] = [
    "bootstrap.servers",
    "client.id",
    "key.serializer",
    "value.serializer",
    "key.deserializer",
    "value.deserializer",
    "retries",
    "retry.backoff.ms",
    "delivery.timeout.ms",
    "max.block.ms",
    "metadata.max.age.ms",
    "connections.max.idle.ms",
    "reconnect.backoff.ms",
    "send.buffer.bytes",
    "receive.buffer.bytes",
    "security.protocol",
    "group.id",
    "group.protocol",
    "max.poll.records",
    "max.poll.interval.ms",
    "session.timeout.ms",
    "check.crcs",
];

/// The settings that [`ProducerConfig`] reads.
const OF_PRODUCER: [&str; 13] = [
    "acks",
    "batch.size",
    "buffer.memory",
    "compression.gzip.level",
    "compression.lz4.level",
    "compression.type",
    "compression.zstd.level",
    "enable.idempotence",
    "linger.ms",
    "max.in.flight.requests.per.connection",
    "max.request.size",
    "request.timeout.ms",
    "transactional.id",
];
/// The settings that [`ConsumerConfig`] reads.
const OF_CONSUMER: [&str; 9] = [
    "auto.commit.interval.ms",
    "auto.offset.reset",
    "enable.auto.commit",
    "fetch.max.bytes",
    "fetch.max.wait.ms",
    "fetch.min.bytes",
    "heartbeat.interval.ms",
    "isolation.level",
    "max.partition.fetch.bytes",
];

/// Copies the producer and consumer settings of a client's properties into the workload. Nothing
/// else is copied, so that no password reaches a report.
pub(crate) fn apply_known(properties: &BTreeMap<String, String>, workload: &mut Workload) {
    for (name, value) in properties {
        if OF_PRODUCER.contains(&name.as_str()) {
            workload.producer_config.insert(name.clone(), value.clone());
        } else if OF_CONSUMER.contains(&name.as_str()) {
            workload.consumer_config.insert(name.clone(), value.clone());
        }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ProducerConfig {
    pub(crate) batch_size: u64,
    pub(crate) linger_ms: f64,
    /// -1 all in-sync replicas, 1 the leader, 0 no acknowledgement.
    pub(crate) acks: i16,
    pub(crate) compression: Compression,
    pub(crate) compression_level: Option<i32>,
    pub(crate) idempotent: bool,
    pub(crate) in_flight: u32,
    pub(crate) buffer_memory: u64,
    pub(crate) max_request_size: u64,
    pub(crate) request_timeout_ms: i32,
    /// The prefix of each producer's transactional id, to which the run id and its number are
    /// appended.
    pub(crate) transactional_id: Option<String>,
}

impl ProducerConfig {
    /// The batches that a saturated producer has in flight: the maximum number of requests, each
    /// with one batch per partition as far as they fit. Without batching, a request has one record.
    pub(crate) fn batches_in_flight(&self, partitions: usize) -> usize {
        let fit = self
            .max_request_size
            .checked_div(self.batch_size)
            .unwrap_or(1);
        let per_request = partitions.min(usize::try_from(fit).unwrap_or(usize::MAX));
        self.in_flight as usize * per_request.max(1)
    }
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ConsumerConfig {
    pub(crate) fetch_min_bytes: i32,
    pub(crate) fetch_max_wait_ms: i32,
    pub(crate) fetch_max_bytes: i32,
    pub(crate) max_partition_fetch_bytes: i32,
    pub(crate) read_committed: bool,
    pub(crate) from_beginning: bool,
    /// How often a member of a group commits.
    pub(crate) commit_interval_ms: u64,
    pub(crate) auto_commit: bool,
    pub(crate) heartbeat_interval_ms: u64,
}

/// Settings by name; every one that is understood is taken out.
struct Settings(BTreeMap<String, String>);

impl Settings {
    fn take<T: std::str::FromStr>(&mut self, name: &str, default: T) -> Result<T, String> {
        let Some(text) = self.0.remove(name) else {
            return Ok(default);
        };
        text.trim()
            .parse()
            .map_err(|_| format!("{name} cannot be '{text}'"))
    }

    fn reject_unknown(&self, of: &str) -> Result<(), String> {
        if let Some(protocol) = self.0.get("security.protocol")
            && protocol != "PLAINTEXT"
        {
            return Err(format!(
                "security.protocol cannot be '{protocol}': only PLAINTEXT is spoken"
            ));
        }
        let mut unknown = self.0.keys();
        let unknown = unknown.find(|name| !WITHOUT_EFFECT.contains(&name.as_str()));
        match unknown {
            Some(name) => Err(format!(
                "{name} is no setting of the {of} that is offered here"
            )),
            None => Ok(()),
        }
    }
}

impl ProducerConfig {
    /// # Errors
    /// A setting that is unknown, has no such value, or does not go with another one.
    pub(crate) fn new(settings: &BTreeMap<String, String>) -> Result<Self, String> {
        let mut settings = Settings(settings.clone());
        let acks = settings.take("acks", "all".to_owned())?;
        let acks = match acks.as_str() {
            "all" | "-1" => -1,
            "1" => 1,
            "0" => 0,
            other => return Err(format!("acks cannot be '{other}': all, 1 or 0")),
        };
        let transactional_id = settings.0.remove("transactional.id");
        let explicit = settings.0.contains_key("enable.idempotence");
        let in_flight = settings.take("max.in.flight.requests.per.connection", 5)?;
        let allows_idempotence = acks == -1 && in_flight <= IDEMPOTENT_IN_FLIGHT_MAX;
        let idempotent = settings.take("enable.idempotence", allows_idempotence)?;
        if in_flight == 0 {
            return Err("max.in.flight.requests.per.connection must be 1 at least".to_owned());
        }
        if idempotent && !allows_idempotence {
            return Err(format!(
                "enable.idempotence needs acks=all and max.in.flight.requests.per.connection of \
                 {IDEMPOTENT_IN_FLIGHT_MAX} at most"
            ));
        }
        if transactional_id.is_some() && !idempotent {
            let why = if explicit {
                "enable.idempotence"
            } else {
                "acks=all"
            };
            return Err(format!("transactional.id needs {why}"));
        }
        let codec = settings.take("compression.type", "none".to_owned())?;
        let compression = compression(&codec)?;
        let level = settings.take(&format!("compression.{codec}.level"), i32::MIN)?;
        let config = Self {
            batch_size: settings.take("batch.size", 16_384)?,
            linger_ms: settings.take("linger.ms", 5.0)?,
            acks,
            compression,
            compression_level: (level != i32::MIN).then_some(level),
            idempotent,
            in_flight,
            buffer_memory: settings.take("buffer.memory", 32 << 20)?,
            max_request_size: settings.take("max.request.size", 1 << 20)?,
            request_timeout_ms: settings.take("request.timeout.ms", 30_000)?,
            transactional_id,
        };
        settings.reject_unknown("producer")?;
        if !(0.0..=3.6e6).contains(&config.linger_ms) {
            return Err("linger.ms must be between 0 and one hour".to_owned());
        }
        Ok(config)
    }
}

impl ConsumerConfig {
    /// # Errors
    /// A setting that is unknown or has no such value.
    pub(crate) fn new(settings: &BTreeMap<String, String>) -> Result<Self, String> {
        let mut settings = Settings(settings.clone());
        let isolation = settings.take("isolation.level", "read_uncommitted".to_owned())?;
        let read_committed = match isolation.as_str() {
            "read_committed" => true,
            "read_uncommitted" => false,
            other => return Err(format!("isolation.level cannot be '{other}'")),
        };
        let reset = settings.take("auto.offset.reset", "latest".to_owned())?;
        let from_beginning = match reset.as_str() {
            "earliest" => true,
            "latest" => false,
            other => return Err(format!("auto.offset.reset cannot be '{other}'")),
        };
        let config = Self {
            fetch_min_bytes: settings.take("fetch.min.bytes", 1)?,
            fetch_max_wait_ms: settings.take("fetch.max.wait.ms", 500)?,
            fetch_max_bytes: settings.take("fetch.max.bytes", 50 << 20)?,
            max_partition_fetch_bytes: settings.take("max.partition.fetch.bytes", 1 << 20)?,
            read_committed,
            from_beginning,
            commit_interval_ms: settings.take("auto.commit.interval.ms", 5000)?,
            auto_commit: settings.take("enable.auto.commit", true)?,
            heartbeat_interval_ms: settings.take("heartbeat.interval.ms", 3000)?,
        };
        settings.reject_unknown("consumer")?;
        Ok(config)
    }
}

fn compression(name: &str) -> Result<Compression, String> {
    if name == "none" {
        return Ok(Compression::None);
    }
    let mut codecs = (0..8).filter_map(Compression::from_id);
    codecs
        .find(|codec| codec.name() == name)
        .ok_or_else(|| format!("compression.type cannot be '{name}'"))
}

/// `name=value` lines or pairs, as properties files have them.
pub(crate) fn properties(text: &str) -> Result<BTreeMap<String, String>, String> {
    let lines = text.lines().map(str::trim);
    let settings = lines.filter(|line| !line.is_empty() && !line.starts_with(['#', '!']));
    settings
        .map(|line| {
            let (name, value) = line
                .split_once('=')
                .ok_or_else(|| format!("'{line}' is not NAME=VALUE"))?;
            Ok((name.trim().to_owned(), value.trim().to_owned()))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn producer(text: &str) -> Result<ProducerConfig, String> {
        ProducerConfig::new(&properties(&text.replace(' ', "\n")).unwrap())
    }

    #[test]
    fn the_defaults_are_the_java_clients() {
        let config = producer("").unwrap();
        assert_eq!((config.batch_size, config.linger_ms), (16_384, 5.0));
        assert_eq!(
            (config.acks, config.idempotent, config.in_flight),
            (-1, true, 5)
        );
        let config = ConsumerConfig::new(&BTreeMap::new()).unwrap();
        assert_eq!((config.fetch_min_bytes, config.fetch_max_wait_ms), (1, 500));
    }

    #[test]
    fn a_request_has_a_batch_for_each_partition_that_fits() {
        assert_eq!(producer("").unwrap().batches_in_flight(16), 5 * 16);
        assert_eq!(producer("").unwrap().batches_in_flight(1_000), 5 * 64);
        let large = producer("batch.size=1048576 max.request.size=1100000").unwrap();
        assert_eq!(large.batches_in_flight(16), 5);
        let single = producer("batch.size=0 max.in.flight.requests.per.connection=1").unwrap();
        assert_eq!(single.batches_in_flight(100), 1);
    }

    #[test]
    fn a_conflict_disables_idempotence_unless_it_is_explicit() {
        assert!(!producer("acks=1").unwrap().idempotent);
        assert!(
            !producer("max.in.flight.requests.per.connection=9")
                .unwrap()
                .idempotent
        );
        assert!(producer("acks=1 enable.idempotence=true").is_err());
        assert!(producer("acks=1 transactional.id=t").is_err());
    }

    #[test]
    fn an_error_names_the_invalid_setting() {
        for (text, named) in [
            ("acks=2", "acks"),
            ("linger.ms=soon", "linger.ms"),
            ("linger.ms=-1", "linger.ms"),
            ("compression.type=rar", "rar"),
            ("batch.sise=1", "batch.sise"),
            ("max.in.flight.requests.per.connection=0", "max.in.flight"),
        ] {
            let error = producer(text).unwrap_err();
            assert!(error.contains(named), "{text}: {error}");
        }
        assert!(producer("retries=5 compression.type=zstd compression.zstd.level=3").is_ok());
        assert!(properties("batch.size").is_err());
    }
}
