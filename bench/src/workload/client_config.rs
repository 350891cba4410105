//! The settings of producers and consumers under the names and with the defaults that Kafka's
//! Java clients have. Pure. A name that would have an effect there and has none here is rejected.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, anyhow, bail};
use protocol::records::Compression;

use super::Workload;

/// Brokers remember this many batches of an idempotent producer. With more in flight, they could be
/// stored out of order.
const IDEMPOTENT_IN_FLIGHT_MAX: u32 = 5;

/// Accepted and without effect: the load generator decides these itself.
const WITHOUT_EFFECT: [&str; 24] = [
    "bootstrap.servers",
    "client.id",
    "key.serializer",
    "value.serializer",
    "key.deserializer",
    "value.deserializer",
    "retries",
    "retry.backoff.ms",
    "default.api.timeout.ms",
    // Only producers apply it.
    "request.timeout.ms",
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

const ASSIGNMENT_STRATEGY: &str = "partition.assignment.strategy";
/// The range assignor's names in librdkafka and in the Java client.
const RANGE_ASSIGNOR: [&str; 2] = ["range", "org.apache.kafka.clients.consumer.RangeAssignor"];

/// Copies the producer and consumer settings of a client's properties into the workload. Nothing
/// else is copied, so that no password reaches a report.
pub(crate) fn apply_known(properties: &BTreeMap<String, String>, workload: &mut Workload) {
    for (name, value) in properties {
        if is_read(ProducerConfig::parse, name, value) {
            workload.producer_config.insert(name.clone(), value.clone());
        } else if is_read(ConsumerConfig::parse, name, value) {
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
    fn take<T: std::str::FromStr>(&mut self, name: &str, default: T) -> Result<T> {
        let Some(text) = self.0.remove(name) else {
            return Ok(default);
        };
        text.trim()
            .parse()
            .map_err(|_| anyhow!("{name} cannot be '{text}'"))
    }

    /// Rejects the settings that are left, unless they are known to have no effect. The errors have
    /// no values, which may be passwords.
    fn reject_unknown(&self, of: &str) -> Result<()> {
        let is_security = |(name, value): &(&String, &String)| match name.as_str() {
            "security.protocol" => !value.eq_ignore_ascii_case("PLAINTEXT"),
            name => name.starts_with("ssl.") || name.starts_with("sasl."),
        };
        if let Some((name, _)) = self.0.iter().find(is_security) {
            bail!(
                "{name} is a security setting: put it in a file and pass that with --command-config"
            );
        }
        let mut unknown = self.0.keys();
        let unknown = unknown.find(|name| !WITHOUT_EFFECT.contains(&name.as_str()));
        match unknown {
            Some(name) => bail!("{name} is not a supported {of} setting"),
            None => Ok(()),
        }
    }

    /// Takes the levels of all codecs, and returns that of `codec`.
    fn take_level(&mut self, codec: &str) -> Result<Option<i32>> {
        let mut chosen = None;
        for name in ["gzip", "lz4", "zstd"] {
            let level = self.take(&format!("compression.{name}.level"), i32::MIN)?;
            if name == codec && level != i32::MIN {
                chosen = Some(level);
            }
        }
        Ok(chosen)
    }
}

/// Whether `parse` reads this setting: given no other, it either takes it or rejects it.
fn is_read<T>(parse: fn(&mut Settings) -> Result<T>, name: &str, value: &str) -> bool {
    let mut settings = Settings([(name.to_owned(), value.to_owned())].into());
    parse(&mut settings).is_err() || settings.0.is_empty()
}

impl ProducerConfig {
    /// # Errors
    /// A setting that is unknown, has an invalid value, or conflicts with another one.
    pub(crate) fn new(settings: &BTreeMap<String, String>) -> Result<Self> {
        let mut settings = Settings(settings.clone());
        let config = Self::parse(&mut settings)?;
        settings.reject_unknown("producer")?;
        Ok(config)
    }

    fn parse(settings: &mut Settings) -> Result<Self> {
        let acks = settings.take("acks", "all".to_owned())?;
        let acks = match acks.as_str() {
            "all" | "-1" => -1,
            "1" => 1,
            "0" => 0,
            other => bail!("acks cannot be '{other}': all, 1 or 0"),
        };
        let transactional_id = settings.0.remove("transactional.id");
        let explicit = settings.0.contains_key("enable.idempotence");
        let in_flight = settings.take("max.in.flight.requests.per.connection", 5)?;
        let allows_idempotence = acks == -1 && in_flight <= IDEMPOTENT_IN_FLIGHT_MAX;
        let idempotent = settings.take("enable.idempotence", allows_idempotence)?;
        if in_flight == 0 {
            bail!("max.in.flight.requests.per.connection must be at least 1");
        }
        if idempotent && !allows_idempotence {
            bail!(
                "enable.idempotence needs acks=all and max.in.flight.requests.per.connection of \
                 {IDEMPOTENT_IN_FLIGHT_MAX} at most"
            );
        }
        if transactional_id.is_some() && !idempotent {
            let why = if explicit {
                "enable.idempotence"
            } else {
                "acks=all"
            };
            bail!("transactional.id needs {why}");
        }
        let codec = settings.take("compression.type", "none".to_owned())?;
        let compression = compression(&codec)?;
        let config = Self {
            batch_size: settings.take("batch.size", 16_384)?,
            linger_ms: settings.take("linger.ms", 5.0)?,
            acks,
            compression,
            compression_level: settings.take_level(&codec)?,
            idempotent,
            in_flight,
            buffer_memory: settings.take("buffer.memory", 32 << 20)?,
            max_request_size: settings.take("max.request.size", 1 << 20)?,
            request_timeout_ms: settings.take("request.timeout.ms", 30_000)?,
            transactional_id,
        };
        if !(0.0..=3.6e6).contains(&config.linger_ms) {
            bail!("linger.ms must be between 0 and one hour");
        }
        Ok(config)
    }
}

impl ConsumerConfig {
    /// # Errors
    /// A setting that is unknown or has an invalid value.
    pub(crate) fn new(settings: &BTreeMap<String, String>) -> Result<Self> {
        let mut settings = Settings(settings.clone());
        let config = Self::parse(&mut settings)?;
        if let Some(strategies) = settings.0.remove(ASSIGNMENT_STRATEGY) {
            // A group whose members all have the same list uses the first.
            let preferred = strategies.split(',').next().unwrap_or_default();
            if !RANGE_ASSIGNOR.contains(&preferred.trim()) {
                bail!("{ASSIGNMENT_STRATEGY} cannot be '{strategies}': only range is supported");
            }
        }
        settings.reject_unknown("consumer")?;
        Ok(config)
    }

    fn parse(settings: &mut Settings) -> Result<Self> {
        let isolation = settings.take("isolation.level", "read_uncommitted".to_owned())?;
        let read_committed = match isolation.as_str() {
            "read_committed" => true,
            "read_uncommitted" => false,
            other => bail!("isolation.level cannot be '{other}'"),
        };
        let reset = settings.take("auto.offset.reset", "latest".to_owned())?;
        let from_beginning = match reset.as_str() {
            "earliest" => true,
            "latest" => false,
            other => bail!("auto.offset.reset cannot be '{other}'"),
        };
        Ok(Self {
            fetch_min_bytes: settings.take("fetch.min.bytes", 1)?,
            fetch_max_wait_ms: settings.take("fetch.max.wait.ms", 500)?,
            fetch_max_bytes: settings.take("fetch.max.bytes", 50 << 20)?,
            max_partition_fetch_bytes: settings.take("max.partition.fetch.bytes", 1 << 20)?,
            read_committed,
            from_beginning,
            commit_interval_ms: settings.take("auto.commit.interval.ms", 5000)?,
            auto_commit: settings.take("enable.auto.commit", true)?,
            heartbeat_interval_ms: settings.take("heartbeat.interval.ms", 3000)?,
        })
    }
}

fn compression(name: &str) -> Result<Compression> {
    if name == "none" {
        return Ok(Compression::None);
    }
    let mut codecs = (0..8).filter_map(Compression::from_id);
    codecs
        .find(|codec| codec.name() == name)
        .with_context(|| format!("compression.type cannot be '{name}'"))
}

/// `name=value` lines or pairs, as properties files have them.
pub(crate) fn properties(text: &str) -> Result<BTreeMap<String, String>> {
    let lines = text.lines().map(str::trim).zip(1..);
    let settings = lines.filter(|(line, _)| !line.is_empty() && !line.starts_with(['#', '!']));
    settings
        .map(|(line, number)| {
            let (name, value) = line.split_once('=').with_context(|| {
                format!("line {number} of a list of settings is not NAME=VALUE")
            })?;
            Ok((name.trim().to_owned(), value.trim().to_owned()))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn producer(text: &str) -> Result<ProducerConfig> {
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
    fn only_producer_and_consumer_settings_are_copied_from_properties() {
        let text = "acks=1 linger.ms=soon compression.gzip.level=9 transactional.id=t \
                    isolation.level=read_committed ssl.key.password=secret group.id=g other=1";
        let mut workload = Workload::default();
        apply_known(
            &properties(&text.replace(' ', "\n")).unwrap(),
            &mut workload,
        );
        assert_eq!(
            Vec::from_iter(workload.producer_config.keys()),
            [
                "acks",
                "compression.gzip.level",
                "linger.ms",
                "transactional.id"
            ]
        );
        assert_eq!(
            Vec::from_iter(workload.consumer_config.keys()),
            ["isolation.level"]
        );
    }

    #[test]
    fn only_the_level_of_the_chosen_codec_applies() {
        let levels = "compression.gzip.level=9 compression.zstd.level=2";
        for (codec, level) in [("gzip", Some(9)), ("zstd", Some(2)), ("lz4", None)] {
            let config = producer(&format!("{levels} compression.type={codec}")).unwrap();
            assert_eq!(config.compression_level, level);
        }
    }

    #[test]
    fn security_settings_are_rejected_without_their_values() {
        for name in ["security.protocol", "ssl.key.password", "sasl.jaas.config"] {
            let settings = properties(&format!("a=1\n{name}=secret")).unwrap();
            let of_producer = ProducerConfig::new(&settings).unwrap_err().to_string();
            assert_eq!(
                ConsumerConfig::new(&settings).unwrap_err().to_string(),
                of_producer
            );
            assert!(of_producer.starts_with(name) && of_producer.ends_with("--command-config"));
            assert!(!of_producer.contains("secret"));
        }
        assert!(producer("security.protocol=PLAINTEXT").is_ok());
        assert!(
            !properties("password: secret")
                .unwrap_err()
                .to_string()
                .contains("secret")
        );
    }

    #[test]
    fn range_is_the_only_assignment_strategy() {
        let consumer = |strategy: &str| {
            ConsumerConfig::new(&[(ASSIGNMENT_STRATEGY.to_owned(), strategy.to_owned())].into())
        };
        assert!(consumer("range,roundrobin").is_ok());
        assert!(consumer("org.apache.kafka.clients.consumer.RangeAssignor").is_ok());
        assert!(
            consumer("roundrobin")
                .unwrap_err()
                .to_string()
                .contains("only range")
        );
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
            let error = producer(text).unwrap_err().to_string();
            assert!(error.contains(named), "{text}: {error}");
        }
        assert!(producer("retries=5 compression.type=zstd compression.zstd.level=3").is_ok());
        assert!(properties("batch.size").is_err());
    }
}
