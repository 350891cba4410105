//! Files, variables and names that were written for Apache Kafka are accepted, and mean the same.

use std::fs;
use std::path::PathBuf;

use super::super::load::{Inputs, load};
use super::super::table;
use super::{advertised, load_file, load_with, machine, notice_lines};

#[test]
fn foreign_settings_do_not_fail_the_startup() {
    let files = [
        "logs.dir=/opt/bitnami/kafka/logs",
        "offsets.topic.min.isr=1\nlink.mode=SOURCE",
        "max.request.size=50000000",
        "cruise.control.metrics.reporter.bootstrap.servers=localhost:9092",
        "log4j.logger.kafka=INFO",
        "port=9092",
    ];
    for file in files {
        let text = notice_lines(file).join("\n");
        for line in file.lines() {
            let name = line.split_once('=').unwrap().0;
            assert_eq!(text.matches(&format!("{name} (")).count(), 1, "{text}");
        }
    }
}

#[test]
fn every_name_of_kafka_43_is_known() {
    for name in [
        "controller.quorum.fetch.max.bytes",
        "controller.quorum.fetch.snapshot.max.bytes",
        "cordoned.log.dirs",
        "follower.fetch.last.tiered.offset.enable",
        "group.coordinator.background.threads",
        "group.coordinator.cached.buffer.max.bytes",
        "group.share.assignment.interval.ms",
        "group.share.max.assignment.interval.ms",
        "group.share.max.delivery.count.limit",
        "group.share.max.partition.max.record.locks",
        "group.share.min.assignment.interval.ms",
        "group.share.min.delivery.count.limit",
        "group.share.min.partition.max.record.locks",
        "group.streams.assignment.interval.ms",
        "group.streams.max.assignment.interval.ms",
        "group.streams.min.assignment.interval.ms",
        "remote.log.index.file.cache.ttl.ms",
        "share.coordinator.cached.buffer.max.bytes",
        "transaction.two.phase.commit.enable",
    ] {
        assert!(
            table::broker().any(|setting| setting.name == name),
            "{name}"
        );
    }
    for name in [
        "share.assignment.interval.ms",
        "share.delivery.count.limit",
        "share.partition.max.record.locks",
        "share.renew.acknowledge.enable",
        "streams.assignment.interval.ms",
    ] {
        assert!(table::group().any(|setting| setting.name == name), "{name}");
    }
}

#[test]
fn a_host_that_is_not_named_is_this_machine() {
    for file in [
        "advertised.listeners=PLAINTEXT://:9092",
        "listeners=PLAINTEXT://:9092",
        "listeners=PLAINTEXT://0.0.0.0:9092",
        "listeners=PLAINTEXT://:19092\nadvertised.listeners=PLAINTEXT://:9092",
    ] {
        let (settings, _) = load_file(file).unwrap();
        assert_eq!(advertised(&settings.listeners[0]), "box:9092", "{file}");
    }
}

#[test]
fn more_replicas_than_brokers_get_one_notice() {
    let notices =
        notice_lines("default.replication.factor=3\noffsets.topic.replication.factor=3\n");
    assert_eq!(notices.len(), 1, "{notices:?}");
    assert!(
        notices[0]
            .starts_with("default.replication.factor (1), offsets.topic.replication.factor (2): ")
    );
    assert!(notices[0].contains("this broker is alone"), "{notices:?}");
    assert_eq!(notice_lines("default.replication.factor=1"), [""; 0]);
    let may_be_joined = "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n\
                         controller.listener.names=CONTROLLER\ndefault.replication.factor=3";
    assert_eq!(notice_lines(may_be_joined), [""; 0]);
}

#[test]
fn an_empty_variable_is_ignored() {
    let (settings, notices) = load_with(
        "broker.rack=a",
        &[("KAFKA_BROKER_RACK", ""), ("KAFKA_NUM_PARTITIONS", " ")],
        &[],
    )
    .unwrap();
    assert_eq!((settings.rack.as_deref(), notices), (Some("a"), Vec::new()));
}

#[test]
fn the_initial_cluster_id_does_not_replace_a_stored_one() {
    let directory = tempfile::tempdir().unwrap();
    let variables = [("KAFKA_KRAFT_CLUSTER_ID", "ehB92ChxEe2iYQAAAkKsEg")];
    let file = format!("log.dirs={}", directory.path().display());
    let (settings, notices) = load_with(&file, &variables, &[]).unwrap();
    assert_eq!(settings.cluster_id.as_deref(), Some(variables[0].1));
    assert_eq!(notices, []);
    fs::write(
        directory.path().join("meta.properties"),
        "version=1\ncluster.id=older\n",
    )
    .unwrap();
    let (settings, notices) = load_with(&file, &variables, &[]).unwrap();
    assert_eq!(settings.cluster_id.as_deref(), Some("older"));
    assert!(
        notices[0]
            .to_string()
            .ends_with("the data directory belongs to cluster older")
    );
}

#[test]
fn the_variables_of_bitnamis_image_are_accepted() {
    let variables = [
        ("KAFKA_CFG_NODE_ID", "0"),
        ("KAFKA_CFG_PROCESS_ROLES", "controller,broker"),
        ("KAFKA_CFG_CONTROLLER_QUORUM_VOTERS", "0@kafka:9093"),
        (
            "KAFKA_CFG_LISTENERS",
            "PLAINTEXT://:9092,CONTROLLER://:9093",
        ),
        ("KAFKA_CFG_ADVERTISED_LISTENERS", "PLAINTEXT://:9092"),
        (
            "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP",
            "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
        ),
        ("KAFKA_CFG_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
        ("KAFKA_CFG_INTER_BROKER_LISTENER_NAME", "PLAINTEXT"),
    ];
    let (settings, notices) = load_with("", &variables, &[]).unwrap();
    assert_eq!(advertised(&settings.listeners[0]), "box:9092");
    assert!(notices.is_empty(), "{notices:?}");
}

#[test]
fn the_sample_file_of_a_combined_node_is_accepted() {
    let file = "process.roles=broker,controller\nnode.id=1\n\
        controller.quorum.bootstrap.servers=localhost:9093\n\
        listeners=PLAINTEXT://:9092,CONTROLLER://:9093\ninter.broker.listener.name=PLAINTEXT\n\
        advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093\n\
        controller.listener.names=CONTROLLER\n\
        listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,\
        SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL\nnum.network.threads=3\n\
        socket.send.buffer.bytes=102400\nlog.dirs=/var/lib/kraft-combined-logs\n\
        num.partitions=1\nlog.retention.hours=168\nlog.segment.bytes=1073741824\n";
    let (settings, _) = load_file(file).unwrap();
    assert_eq!(settings.client_listeners().count(), 1);
    let [client, controller] = settings.listeners.as_slice() else {
        panic!("two listeners")
    };
    assert_eq!(advertised(client), "localhost:9092");
    assert!(client.endpoint.is_on_every_interface() && controller.controller);
    assert_eq!(
        settings.data_dir,
        PathBuf::from("/var/lib/kraft-combined-logs")
    );
}

#[test]
fn the_environment_of_a_test_container_is_accepted() {
    let environment = [
        ("CLUSTER_ID", "4L6g3nShT-eMCtK--X86sw"),
        (
            "KAFKA_LISTENERS",
            "PLAINTEXT://0.0.0.0:9092,BROKER://0.0.0.0:9093,CONTROLLER://0.0.0.0:9094",
        ),
        (
            "KAFKA_ADVERTISED_LISTENERS",
            "PLAINTEXT://localhost:32768,BROKER://c0ffee:9093",
        ),
        (
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP",
            "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        ),
        ("KAFKA_INTER_BROKER_LISTENER_NAME", "BROKER"),
        ("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
        ("KAFKA_CONTROLLER_QUORUM_VOTERS", "1@localhost:9094"),
        ("KAFKA_PROCESS_ROLES", "broker,controller"),
        ("KAFKA_NODE_ID", "1"),
        ("KAFKA_BROKER_ID", "1"),
        ("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", "1"),
        ("KAFKA_TRANSACTION_STATE_LOG_MIN_ISR", "1"),
        ("KAFKA_LOG_FLUSH_INTERVAL_MESSAGES", "9223372036854775807"),
        ("KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS", "0"),
        ("KAFKA_CONFLUENT_SUPPORT_METRICS_ENABLE", "false"),
        ("KAFKA_ZOOKEEPER_CONNECT", "zookeeper:2181"),
        ("KAFKA_JMX_PORT", "9101"),
        ("ALLOW_PLAINTEXT_LISTENER", "yes"),
    ];
    let (settings, notices) = load_with("", &environment, &[]).unwrap();
    assert_eq!(
        settings.cluster_id.as_deref(),
        Some("4L6g3nShT-eMCtK--X86sw")
    );
    assert_eq!(settings.client_listeners().count(), 2);
    assert_eq!(advertised(&settings.listeners[0]), "localhost:32768");
    let text: String = notices.iter().map(|notice| format!("{notice}\n")).collect();
    assert!(!text.contains("unknown name"), "{text}");
}

#[test]
fn the_directory_with_data_stays_first() {
    let directory = tempfile::tempdir().unwrap();
    let [a, b] = ["a", "b"].map(|name| directory.path().join(name));
    let file = format!("log.dirs={}, {}", a.display(), b.display());
    let (settings, notices) = load_file(&file).unwrap();
    assert_eq!(settings.data_dir, a);
    assert_eq!(notices, []);
    fs::create_dir(&b).unwrap();
    fs::write(b.join(".lock"), "").unwrap();
    assert_eq!(load_file(&file).unwrap().0.data_dir, b);
    fs::create_dir(&a).unwrap();
    for file in [".lock", ".further"] {
        fs::write(a.join(file), "").unwrap();
    }
    assert_eq!(load_file(&file).unwrap().0.log_dirs, [b, a]);
}

#[test]
fn a_file_in_latin1_names_the_directory_it_means() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("server.properties");
    fs::write(&file, b"log.dirs=/srv/gr\xFC\xDFe\n").unwrap();
    let inputs = Inputs {
        file: Some(file),
        ..Inputs::default()
    };
    let (settings, _) = load(&inputs, &machine()).unwrap();
    assert_eq!(settings.data_dir, PathBuf::from("/srv/gr\u{fc}\u{df}e"));
}

#[test]
fn the_listeners_of_the_file_stay_when_a_variable_advertises_another_port() {
    let variables = [("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://localhost:29092")];
    let (settings, notices) = load_with("listeners=PLAINTEXT://:9092", &variables, &[]).unwrap();
    assert_eq!(settings.listeners[0].endpoint.port, 9092);
    assert_eq!(advertised(&settings.listeners[0]), "localhost:29092");
    assert_eq!(notices, []);
}
