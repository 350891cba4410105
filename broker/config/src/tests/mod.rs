//! Tests of loading a configuration: precedence, errors and notices.

use std::assert_matches;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use super::effective::{Listener, Machine, Settings};
use super::layers::Source;
use super::load::{Inputs, Override, load};
use super::problem::{ConfigError, Notice, Origin};
use super::topic::Durability;

mod accepted;
mod effects;

fn machine() -> Machine {
    Machine {
        cores: 6,
        memory_bytes: None,
        host_name: || "box".to_owned(),
    }
}

fn advertised(listener: &Listener) -> String {
    format!("{}:{}", listener.advertised_host, listener.advertised_port)
}

fn load_file(file: &str) -> Result<(Settings, Vec<Notice>), ConfigError> {
    load_with(file, &[], &[])
}

fn load_with(
    file: &str,
    environment: &[(&str, &str)],
    overrides: &[(&str, &str)],
) -> Result<(Settings, Vec<Notice>), ConfigError> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("server.properties");
    fs::write(&path, file).unwrap();
    let own = |pair: &(&str, &str)| (pair.0.to_owned(), pair.1.to_owned());
    let inputs = Inputs {
        file: Some(path),
        mounted_file: PathBuf::from("/nonexistent/server.properties"),
        environment: environment.iter().map(own).collect(),
        overrides: overrides
            .iter()
            .map(own)
            .map(|(name, value)| Override {
                name,
                value,
                flag: "--override",
            })
            .collect(),
        defaults: Vec::new(),
    };
    load(&inputs, &machine())
}

/// The one problem of a file, without its directory.
fn error_text(file: &str) -> String {
    let text = load_file(file).unwrap_err().to_string();
    let at = text.find("server.properties").unwrap_or(0);
    text[at..].to_owned()
}

#[test]
fn an_empty_file_gives_the_defaults() {
    let (settings, notices) = load_file("").unwrap();
    assert_eq!(notices, []);
    assert_eq!((settings.node_id, settings.shards), (1, 6));
    assert_eq!(settings.data_dir, PathBuf::from("./millrace-data"));
    assert_eq!(settings.metadata_dir, settings.data_dir);
    assert_eq!(settings.durability, Durability::Durable);
    assert_eq!(settings.listeners.len(), 1);
    assert_eq!(
        settings.listeners[0].endpoint.to_string(),
        "PLAINTEXT://127.0.0.1:9092"
    );
    assert_eq!(advertised(&settings.listeners[0]), "127.0.0.1:9092");
    assert_eq!(settings.topics.defaults.segment_bytes, 1 << 30);
    assert_eq!(
        settings.limits.connection_idle_max,
        Some(Duration::from_secs(600))
    );
}

#[test]
fn the_command_line_beats_the_environment_beats_the_file() {
    let file = "num.partitions=2\ndefault.replication.factor=2\nmessage.max.bytes=20\n";
    let environment = [
        ("KAFKA_NUM_PARTITIONS", "3"),
        ("KAFKA_MESSAGE_MAX_BYTES", "30"),
    ];
    let overrides = [("num.partitions", "4"), ("num.partitions", "5")];
    let (settings, _) = load_with(file, &environment, &overrides).unwrap();
    assert_eq!(
        settings.topics.partitions_default, 5,
        "the last override counts"
    );
    assert_eq!(settings.topics.replication_factor_default, 2);
    assert_eq!(settings.topics.defaults.max_message_bytes, 30);
    let value = settings.value_of("message.max.bytes").unwrap();
    assert_eq!(value.source, Source::StaticBroker);
    let origin = Origin::Environment("KAFKA_MESSAGE_MAX_BYTES".to_owned());
    assert_eq!(value.origin, Some(&origin));
}

#[test]
fn the_file_given_beats_the_mounted_file() {
    let directory = tempfile::tempdir().unwrap();
    let (mounted, given) = (
        directory.path().join("mounted"),
        directory.path().join("given"),
    );
    fs::write(&mounted, "num.partitions=7\nnode.id=9\n").unwrap();
    fs::write(&given, "num.partitions=8\n").unwrap();
    let mut inputs = Inputs {
        file: Some(given),
        mounted_file: mounted,
        ..Inputs::default()
    };
    let (settings, _) = load(&inputs, &machine()).unwrap();
    assert_eq!(
        (settings.topics.partitions_default, settings.node_id),
        (8, 9)
    );
    inputs.file = Some(directory.path().join("missing"));
    let error = load(&inputs, &machine()).unwrap_err();
    assert_matches!(error, ConfigError::Unreadable { .. });
}

#[test]
fn the_cleaner_threads_follow_the_shards_unless_they_are_set() {
    let threads = |file| load_file(file).unwrap().0.cleaner.threads;
    assert_eq!(threads("millrace.shards=8"), 1);
    assert_eq!(threads("millrace.shards=64"), 8);
    assert_eq!(threads("millrace.shards=64\nlog.cleaner.threads=1"), 1);
    assert_eq!(threads("log.cleaner.threads=0"), 1);
    assert_eq!(threads("log.cleaner.threads=100"), 6);
    let small_buffer = "millrace.shards=64\nlog.cleaner.dedupe.buffer.size=2097152";
    assert_eq!(threads(small_buffer), 2);
    let dynamic = [("log.cleaner.threads".to_owned(), "3".to_owned())].into();
    let (settings, _) = load_file("").unwrap();
    let changed = settings.with_dynamic(&dynamic, &Default::default());
    assert_eq!(changed.0.cleaner.threads, 3);
}

#[test]
fn an_oversized_file_is_rejected() {
    let error = load_file(&"x".repeat(2 << 20)).unwrap_err();
    assert_matches!(
        error,
        ConfigError::TooLong {
            bytes: 2_097_152,
            ..
        }
    );
}

/// The notices of a file, a line each, without its directory.
fn notice_lines(file: &str) -> Vec<String> {
    let (_, notices) = load_file(file).unwrap_or_else(|error| panic!("{file}: {error}"));
    let short = |notice: &Notice| {
        let text = notice.to_string();
        let words = text.split(' ');
        let short = words.map(|word| match word.rsplit_once("/server.properties") {
            Some((_, origin)) => format!("({}", origin.trim_start_matches(':')),
            None => word.to_owned(),
        });
        short.collect::<Vec<_>>().join(" ")
    };
    notices.iter().map(short).collect()
}

#[test]
fn an_unknown_name_is_reported_with_its_line_and_a_suggestion() {
    let expected = ["log.retention.hour (3): unknown name; did you mean log.retention.hours?"];
    assert_eq!(notice_lines("# c\n\nlog.retention.hour=1\n"), expected);
    let topics = &notice_lines("retention.ms=5")[0];
    assert!(topics.ends_with("is a setting of topics: for all topics write log.retention.ms"));
    let (settings, _) = load_file("shoe.size=44").unwrap();
    let unknown = settings.unknown_names()[0].to_string();
    assert!(unknown.contains("server.properties:1: shoe.size: unknown name; `millrace config"));
    assert!(error_text("millrace.shoe.size=44").contains("unknown name"));
}

#[test]
fn an_overridden_value_is_reported() {
    let overrides = [("log.dirs", "/flag"), ("num.partitions", "3")];
    let (settings, notices) = load_with(
        "log.dir=/file\nlog.dirs=/files\nnum.partitions=3",
        &[],
        &overrides,
    )
    .unwrap();
    assert_eq!(settings.data_dir, PathBuf::from("/flag"));
    assert_eq!(notices.len(), 1, "{notices:?}");
    let names: Vec<_> = notices[0]
        .names
        .iter()
        .map(|(name, _)| name.as_str())
        .collect();
    assert_eq!(names, ["log.dirs", "log.dir"]);
    assert_eq!(
        notices[0].reason,
        "not used: command line --override counts"
    );
}

#[test]
fn a_command_line_default_applies_only_without_another_value() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("server.properties");
    let data_dir = |text: &str| {
        fs::write(&file, text).unwrap();
        let default = Override {
            name: "log.dir".to_owned(),
            value: "/var/lib/millrace".to_owned(),
            flag: "--default",
        };
        let inputs = Inputs {
            file: Some(file.clone()),
            defaults: vec![default],
            ..Inputs::default()
        };
        let (settings, notices) = load(&inputs, &machine()).unwrap();
        assert_eq!(notices, []);
        settings.data_dir
    };
    assert_eq!(data_dir(""), PathBuf::from("/var/lib/millrace"));
    assert_eq!(data_dir("log.dirs=/srv"), PathBuf::from("/srv"));
    assert_eq!(data_dir("log.dir=/srv"), PathBuf::from("/srv"));
}

#[test]
fn little_memory_lowers_defaults_but_not_configured_values() {
    let small = Machine {
        memory_bytes: Some(300 << 20),
        ..machine()
    };
    let (settings, notices) = load(&Inputs::default(), &small).unwrap();
    assert_eq!(notices, []);
    assert!(settings.limits.request_memory_bytes < 64 << 20);
    let origin = settings.value_of("millrace.tail.bytes").unwrap().origin;
    assert_eq!(origin.unwrap().to_string(), "default for 300 MiB of memory");
    let inputs = Inputs {
        environment: vec![("MILLRACE_TAIL_BYTES".to_owned(), "1GiB".to_owned())],
        ..Inputs::default()
    };
    let (settings, _) = load(&inputs, &small).unwrap();
    assert_eq!(settings.limits.tail_bytes, 1 << 30);
}

#[test]
fn all_problems_are_reported_together() {
    let text = error_text("num.partitions=0\nlog.retention.hours=7d\nshoe.size=1\n");
    assert_eq!(text.lines().count(), 3, "{text}");
    assert!(text.contains(":1: num.partitions = \"0\": out of range, expected int, at least 1"));
    assert!(text.contains(":2: log.retention.hours = \"7d\": expected int; write 168"));
}

#[test]
fn a_wrong_password_value_is_not_shown() {
    let text = error_text("num.partitions=0\nlistener.name.x.ssl.keystore.password=hunter2\n");
    assert!(!text.contains("hunter2"), "{text}");
}

#[test]
fn unsupported_values_are_rejected_with_a_reason() {
    let cases = [
        (
            "super.users=admin\nauthorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "is not User:name",
        ),
        (
            "security.inter.broker.protocol=SSL",
            "no listener has this name",
        ),
        (
            "controller.quorum.voters=2@a:1,3@b:1",
            "does not name this node, 1",
        ),
        ("controller.quorum.voters=a:1", "expected id@host:port"),
        (
            "authorizer.class.name=org.example.Mine",
            "would be open to all",
        ),
        (
            "client.quota.callback.class=org.example.Mine",
            "Java classes cannot be loaded",
        ),
        (
            "create.topic.policy.class.name=org.example.Mine",
            "Java classes cannot be loaded",
        ),
        (
            "remote.log.storage.manager.class.name=org.example.Mine\nremote.log.storage.system.enable=true",
            "no Java class can be loaded",
        ),
    ];
    for (file, expected) in cases {
        let text = error_text(file);
        assert!(text.contains(expected), "{file}: {text}");
        assert!(text.starts_with("server.properties:1: "), "{file}: {text}");
    }
}

#[test]
fn a_dedicated_controller_has_no_client_listeners() {
    let alone = "process.roles=controller\ncontroller.listener.names=C\ninter.broker.listener.name=PLAINTEXT\n";
    let text = error_text(&format!("{alone}listeners=C://:1,PLAINTEXT://:2"));
    assert!(text.contains("has no clients"), "{text}");
    let (settings, _) = load_file(&format!("{alone}listeners=C://:1")).unwrap();
    assert_eq!(
        (settings.shards, settings.shown_listeners().count()),
        (1, 1)
    );
}

#[test]
fn a_dedicated_broker_needs_the_addresses_of_the_controllers() {
    let common = "process.roles=broker\nnode.id=2\ncontroller.listener.names=CONTROLLER\n";
    let map = "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n";
    let load = |more: &str| load_file(&format!("{common}{map}{more}"));
    let (settings, notices) = load(
        "controller.quorum.bootstrap.servers=a:1,[::1]:2\nmetadata.log.dir=/elsewhere\n\
         offsets.topic.replication.factor=3\nbroker.heartbeat.interval.ms=500",
    )
    .unwrap();
    assert_eq!(notices, []);
    let cluster = &settings.cluster;
    assert!(!cluster.has_controller);
    assert_eq!(cluster.heartbeat_interval, Duration::from_millis(500));
    let hosts: Vec<_> = cluster
        .controllers
        .iter()
        .map(|controller| controller.host.as_str())
        .collect();
    assert_eq!(hosts, ["a", "::1"]);
    assert_eq!(settings.metadata_dir, settings.data_dir);
    let (settings, _) = load("controller.quorum.voters=1@a:1,3@b:1").unwrap();
    assert_eq!(settings.cluster.controllers[1].id, Some(3));
    for (more, expected) in [
        ("", "needs the addresses"),
        (
            "controller.quorum.voters=1@a:1,2@b:1",
            "2 is the id of this node",
        ),
        (
            "controller.quorum.bootstrap.servers=a",
            "expected host:port",
        ),
    ] {
        let refused = load(more).unwrap_err().to_string();
        assert!(refused.contains(expected), "{more}: {refused}");
    }
}

#[test]
fn values_that_contradict_each_other_are_refused() {
    let cases = [
        ("node.id=1\nbroker.id=2", "differs from node.id = 1"),
        (
            "listeners=A://:1",
            "add A:PLAINTEXT to listener.security.protocol.map",
        ),
        (
            "listeners=PLAINTEXT://:9092,PLAINTEXT://:9093",
            "stands twice",
        ),
        (
            "listeners=A://:9092,B://h:9092\nlistener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT",
            "A and B have the same address",
        ),
        ("listeners=9092", "is not NAME://host:port"),
        ("listeners=", "list that is not empty"),
        (
            "advertised.listeners=PLAINTEXT://0.0.0.0:9092",
            "cannot be connected to",
        ),
        (
            "advertised.listeners=OTHER://h:9092",
            "OTHER is not among listeners",
        ),
        (
            "inter.broker.listener.name=OTHER",
            "is not among the listeners",
        ),
        (
            "inter.broker.listener.name=PLAINTEXT\nsecurity.inter.broker.protocol=PLAINTEXT",
            "cannot be given together",
        ),
        (
            "listeners=CONTROLLER://:9093\ncontroller.listener.names=CONTROLLER",
            "no listener is left for clients",
        ),
        (
            "queued.max.request.bytes=5",
            "must be at least socket.request.max.bytes",
        ),
        (
            "millrace.request.memory.bytes=1MiB",
            "must be at least socket.request.max.bytes",
        ),
        ("max.connections.per.ip.overrides=a", "is not address:count"),
        ("cluster.id=a b", "at most 64 letters"),
        (
            "listener.name.plantext.ssl.client.auth=required",
            "there is no such listener",
        ),
        (
            "listener.name.plaintext.ssl.client.auht=required",
            "listeners have no such setting",
        ),
        (
            "principal.builder.class=org.example.Mine",
            "Java classes cannot be loaded",
        ),
        ("log.dirs=,", "names no directory"),
    ];
    for (file, expected) in cases {
        let text = error_text(file);
        assert!(text.contains(expected), "{file}: {text}");
    }
}

#[test]
fn ignored_settings_get_one_notice_per_reason() {
    let file = "num.network.threads=3\nnum.io.threads=8\nzookeeper.connect=zk:2181\n\
                group.share.enable=true\nauto.create.topics.enable=false\n";
    let (settings, notices) = load_file(file).unwrap();
    assert!(!settings.topics.auto_create);
    let texts: Vec<_> = notices.iter().map(ToString::to_string).collect();
    assert_eq!(texts.len(), 3, "{texts:#?}");
    let threads = texts
        .iter()
        .find(|text| text.contains("thread pools"))
        .unwrap();
    assert!(threads.contains("num.io.threads (") && threads.contains("num.network.threads ("));
    assert!(threads.contains("server.properties:2)"), "{threads}");
}

#[test]
fn an_unknown_kafka_variable_warns_and_an_unknown_millrace_variable_fails() {
    let (_, notices) = load_with("", &[("KAFKA_NUM_PARTITION", "3")], &[]).unwrap();
    let text = notices[0].to_string();
    assert!(text.contains("environment KAFKA_NUM_PARTITION"), "{text}");
    assert!(text.contains("did you mean num.partitions?"), "{text}");
    let error = load_with("", &[("MILLRACE_SHARD", "3")], &[])
        .unwrap_err()
        .to_string();
    assert!(error.contains("did you mean millrace.shards?"), "{error}");
    let error = load_with("", &[("KAFKA_NUM_PARTITIONS", "x")], &[])
        .unwrap_err()
        .to_string();
    assert!(
        error.starts_with("environment KAFKA_NUM_PARTITIONS: num.partitions"),
        "{error}"
    );
}

#[test]
fn an_open_listener_advertises_the_host_and_an_advertised_one_opens_the_listener() {
    let (settings, _) = load_file("listeners=PLAINTEXT://:9092").unwrap();
    assert_eq!(advertised(&settings.listeners[0]), "box:9092");
    let (settings, _) = load_file("advertised.listeners=PLAINTEXT://kafka.example:29092").unwrap();
    assert_eq!(
        settings.listeners[0].endpoint.to_string(),
        "PLAINTEXT://:9092"
    );
    let environment = [("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://localhost:29092")];
    let (settings, _) = load_with("", &environment, &[]).unwrap();
    assert_eq!(
        settings.listeners[0].endpoint.to_string(),
        "PLAINTEXT://:29092"
    );
}

#[test]
fn values_of_our_own_take_units_and_older_names_work() {
    let file = "broker.id=4\nmillrace.tail.bytes=64MiB\nmillrace.shutdown.timeout.ms=5s\n\
        millrace.shards=2\nlog.dir=/d\nmillrace.durability=relaxed\nconnections.max.idle.ms=-1\n\
        max.connections.per.ip.overrides=10.0.0.1:5,[::1]:6\nqueued.max.request.bytes=200000000\n";
    let (settings, _) = load_file(file).unwrap();
    assert_eq!((settings.node_id, settings.shards), (4, 2));
    assert_eq!(settings.limits.tail_bytes, 64 << 20);
    assert_eq!(settings.shutdown_timeout, Duration::from_secs(5));
    assert_eq!(settings.data_dir, PathBuf::from("/d"));
    assert_eq!(settings.durability, Durability::Relaxed);
    assert_eq!(settings.limits.connection_idle_max, None);
    assert_eq!(
        settings.limits.connections_per_ip_overrides[1],
        ("::1".to_owned(), 6)
    );
    assert_eq!(settings.limits.request_memory_bytes, 200_000_000);
}

#[test]
fn many_shards_raise_the_defaults_but_no_explicit_value() {
    let machine = Machine {
        cores: 64,
        memory_bytes: Some(256 << 30),
        host_name: || "box".to_owned(),
    };
    let inputs = Inputs {
        overrides: vec![Override {
            name: "millrace.tail.bytes".to_owned(),
            value: "64MiB".to_owned(),
            flag: "--override",
        }],
        ..Inputs::default()
    };
    let limits = load(&inputs, &machine).unwrap().0.limits;
    assert_eq!(limits.tail_bytes, 64 << 20);
    assert_eq!(limits.request_memory_bytes, 2 << 30);
}

#[test]
fn the_write_budget_is_unset_or_at_least_100() {
    let budget = |file| load_file(file).map(|(settings, _)| settings.limits.disk_writes_per_second);
    assert_eq!(budget("").unwrap(), None);
    let set = budget("millrace.disk.writes.per.second=1500").unwrap();
    assert_eq!(set.map(u32::from), Some(1500));
    assert!(budget("millrace.disk.writes.per.second=0").is_err());
}

fn configs(pairs: &[(&str, &str)]) -> crate::dynamic::ConfigMap {
    let pairs = pairs.iter();
    pairs
        .map(|&(name, text)| (name.into(), text.into()))
        .collect()
}

#[test]
fn an_invalid_dynamic_config_leaves_the_valid_ones_in_effect() {
    const OVERRIDES: &str = "max.connections.per.ip.overrides";
    let (settings, _) = load_file("").unwrap();
    let cluster = configs(&[("max.connections.per.ip", "0"), (OVERRIDES, "127.0.0.1:9")]);
    for invalid in [
        (OVERRIDES, "127.0.0.1"),
        ("listener.security.protocol.map", "PLAINTXT:PLAINTEXT"),
        ("log.retention.hours", "1"),
    ] {
        let (changed, problems) = settings.with_dynamic(&cluster, &configs(&[invalid]));
        assert!(!problems.is_empty(), "{invalid:?}");
        assert_eq!(changed.limits.connections_per_ip_max, 0, "{invalid:?}");
        assert_eq!(changed.value_of(OVERRIDES).unwrap().text, "127.0.0.1:9");
    }
}

#[test]
fn a_stored_limit_that_would_block_every_address_is_ignored() {
    let (settings, _) = load_file("").unwrap();
    let zero = configs(&[("max.connections.per.ip", "0")]);
    let misspelt = configs(&[("max.connections.per.ip.overrides", "127.0.0.1")]);
    for broker in [configs(&[]), misspelt] {
        let (changed, _) = settings.with_dynamic(&zero, &broker);
        assert!(changed.limits.connections_per_ip_max > 0);
    }
}

#[test]
fn a_dynamic_value_takes_effect_and_a_wrong_one_does_not() {
    let (settings, _) = load_file("message.max.bytes=20").unwrap();
    let dynamic = |text: &str| [("message.max.bytes".to_owned(), text.to_owned())].into();
    let (changed, _) = settings.with_dynamic(&dynamic("30"), &dynamic("40"));
    assert_eq!(changed.topics.defaults.max_message_bytes, 40);
    assert_eq!(
        changed.value_of("message.max.bytes").unwrap().source,
        Source::DynamicBroker
    );
    let valid = [("log.cleaner.threads".to_owned(), "3".to_owned())].into();
    let (changed, problems) = settings.with_dynamic(&dynamic("-3"), &valid);
    assert_eq!(changed.topics.defaults.max_message_bytes, 20);
    assert_eq!(changed.cleaner.threads, 3);
    assert!(
        problems[0]
            .to_string()
            .starts_with("dynamic configuration: message.max.bytes")
    );
}
