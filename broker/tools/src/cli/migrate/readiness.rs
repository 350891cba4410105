//! Checks a cluster's release, features, controllers, partitions and message formats for a migration. Pure.

use std::collections::BTreeMap;

use admin::text::{join, some_of};
use controller::features::SUPPORTED;
use metadata::image::METADATA_VERSION;
use operations::state::{ClusterState, Partition};

use super::finding::{Finding, Level, Subject};
use super::survey::{MessageFormats, Survey, level_name};

pub(super) const NOT_KRAFT: &str = "the cluster uses ZooKeeper, or a release before 3.3: migrate it to KRaft first, or copy it with MirrorMaker 2";
/// A static voter is replaced by an empty one, so the others must be a majority.
const STATIC_VOTERS_MIN: usize = 3;

pub(super) fn is_kraft(features: &BTreeMap<String, i16>) -> bool {
    features.contains_key(METADATA_VERSION)
}

pub(super) fn findings(survey: &Survey) -> Vec<Finding> {
    let mut findings = releases(survey);
    findings.extend(
        survey
            .features
            .iter()
            .map(|(name, level)| feature(name, *level)),
    );
    findings.extend(controllers(survey));
    findings.extend(partitions(&survey.state));
    findings.extend(message_formats(&survey.formats));
    findings
}

fn releases(survey: &Survey) -> Vec<Finding> {
    let mut by_release: BTreeMap<Option<(u8, u8)>, Vec<i32>> = BTreeMap::new();
    for broker in &survey.brokers {
        by_release
            .entry(broker.release())
            .or_default()
            .push(broker.id);
    }
    if by_release.is_empty() {
        return vec![Level::Ok.finding(Subject::Release, "all available brokers run Millrace")];
    }
    let release = |(release, ids): (Option<(u8, u8)>, Vec<i32>)| {
        let ids = join(ids, ",");
        match release {
            Some((major, minor)) => Level::Ok.finding(Subject::Release, format!("Apache Kafka {major}.{minor} on brokers {ids}")),
            None => Level::Action.finding(
                Subject::Release,
                format!("brokers {ids} run a release that this Millrace does not know: raise no feature level during the migration"),
            ),
        }
    };
    let mut findings: Vec<_> = by_release.into_iter().map(release).collect();
    let mut migrating = survey
        .brokers
        .iter()
        .filter_map(|broker| broker.value("zookeeper.metadata.migration.enable"));
    if migrating.any(|value| value.trim().eq_ignore_ascii_case("true")) {
        findings.push(Level::Blocker.finding(
            Subject::Release,
            "the migration from ZooKeeper is not finalized: complete it first",
        ));
    }
    findings
}

fn feature(name: &str, level: i16) -> Finding {
    let supported = SUPPORTED.iter().find(|feature| feature.name == name);
    let (min, max) = supported.map_or((0, 0), |feature| (feature.min, feature.max));
    let shown = match level_name(level).filter(|_| name == METADATA_VERSION) {
        Some(level_name) => format!("{name}={level} ({level_name})"),
        None => format!("{name}={level}"),
    };
    let remedy = if level < min {
        format!("Millrace needs at least {min}: kafka-features upgrade --feature {name}={min}")
    } else if level <= max {
        return Level::Ok.finding(Subject::Features, shown);
    } else if name == METADATA_VERSION {
        format!("this Millrace supports up to {max}: use a newer one")
    } else {
        format!(
            "this Millrace supports up to {max}: if it is unused, kafka-features downgrade --feature {name}={max}"
        )
    };
    Level::Blocker.finding(Subject::Features, format!("{shown}: {remedy}"))
}

fn controllers(survey: &Survey) -> Vec<Finding> {
    let Some(quorum) = &survey.state.quorum else {
        return vec![
            Level::Blocker.finding(Subject::Controllers, "no controller leads the cluster"),
        ];
    };
    let voters = join(survey.voters(), ",");
    let detail = if survey.has_dynamic_quorum() {
        format!("dynamic quorum of {voters}: add a Millrace controller, then remove an old one")
    } else {
        format!(
            "static quorum of {voters}: a Millrace controller takes over the id and address of a voter"
        )
    };
    let mut findings = vec![Level::Ok.finding(Subject::Controllers, detail)];
    if !survey.has_dynamic_quorum() && survey.voters().len() < STATIC_VOTERS_MIN {
        let detail = "too few static voters to replace one safely: keep the Apache Kafka controllers, or make the quorum dynamic, which needs Kafka 4.1";
        findings.push(Level::Action.finding(Subject::Controllers, detail));
    }
    let mut dedicated = survey.voters();
    dedicated.retain(|id| !survey.state.brokers.contains_key(id));
    if !dedicated.is_empty() {
        let detail = format!(
            "the configs of controller {} cannot be examined: check its file for policy classes and for settings such as delete.topic.enable",
            join(dedicated, ",")
        );
        findings.push(Level::Action.finding(Subject::Plugins, detail));
    }
    if survey.has_dynamic_quorum() {
        let detail = "add the addresses of the Millrace controllers to controller.quorum.bootstrap.servers in the files of the other nodes, or those cannot restart after the old controllers have left; leave a controller's own address out of its file";
        findings.push(Level::Action.finding(Subject::Controllers, detail));
    }
    let voters = quorum
        .controllers
        .iter()
        .filter(|controller| controller.is_voter);
    findings.extend(voters.filter(|voter| !voter.is_fetching()).map(|voter| {
        let detail = format!(
            "voter {} does not follow the leader: start it before you stop another",
            voter.id
        );
        Level::Action.finding(Subject::Controllers, detail)
    }));
    findings
}

fn partitions(state: &ClusterState) -> Vec<Finding> {
    let factors = state
        .partitions
        .iter()
        .map(|partition| partition.target_replicas().count());
    let detail = format!(
        "{} partitions of {} topics, which need at least {} Millrace brokers",
        state.partitions.len(),
        state.topics().count(),
        factors.max().unwrap_or(1)
    );
    let mut findings = vec![Level::Ok.finding(Subject::Partitions, detail)];
    let mut report = |level: Level, what: &str, applies: fn(&Partition) -> bool| {
        let names = some_of(
            state
                .partitions
                .iter()
                .filter(|partition| applies(partition))
                .map(Partition::name),
        );
        if !names.is_empty() {
            findings.push(level.finding(Subject::Partitions, format!("{what}: {names}")));
        }
    };
    report(
        Level::Blocker,
        "offline, and cannot be copied",
        |partition| partition.leader.is_none(),
    );
    report(
        Level::Action,
        "under-replicated",
        Partition::is_under_replicated,
    );
    report(
        Level::Action,
        "being reassigned, which `migrate run` waits for",
        Partition::is_reassigning,
    );
    findings.extend(state.unavailable_brokers().into_iter().map(|id| {
        let detail = format!(
            "broker {id} has replicas and is not available, so it was not examined: start it"
        );
        Level::Action.finding(Subject::Partitions, detail)
    }));
    findings
}

fn message_formats(formats: &MessageFormats) -> Vec<Finding> {
    let subject = Subject::MessageFormats;
    let unread = formats.unread.iter().map(|(reason, partitions)| {
        Level::Action.finding(
            subject,
            format!("could not read {}: {reason}", some_of(partitions)),
        )
    });
    let mut findings: Vec<_> = unread.collect();
    if !formats.old.is_empty() {
        let detail = format!(
            "records in format v0 or v1 are converted to v2 as they are copied, and keep their offsets: {}",
            some_of(&formats.old)
        );
        findings.push(Level::Change.finding(subject, detail));
    }
    if findings.is_empty() {
        findings.push(Level::Ok.finding(
            subject,
            "no partition begins with records in format v0 or v1",
        ));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::super::survey::KafkaBroker;
    use super::*;

    #[test]
    fn a_feature_outside_the_supported_range_blocks() {
        assert_eq!(
            feature(METADATA_VERSION, 21).detail,
            "metadata.version=21 (3.9-IV0)"
        );
        for (name, level, expected) in [
            (METADATA_VERSION, 7, Level::Ok),
            (METADATA_VERSION, 6, Level::Blocker),
            (METADATA_VERSION, 999, Level::Blocker),
            ("group.version", 9, Level::Blocker),
            ("future.version", 0, Level::Ok),
            ("future.version", 1, Level::Blocker),
        ] {
            assert_eq!(feature(name, level).level, expected, "{name}={level}");
        }
    }

    #[test]
    fn offline_partitions_and_an_unfinished_zookeeper_migration_block() {
        let mut survey = Survey {
            state: ClusterState::example(&[None], &[&[1], &[2]]),
            brokers: vec![KafkaBroker::example(&[(
                "zookeeper.metadata.migration.enable",
                "true",
            )])],
            ..Survey::default()
        };
        survey.state.partitions[1].leader = None;
        survey.formats.old.push(String::from("t-0"));
        let findings = findings(&survey);
        let has = |level: Level, text: &str| {
            findings
                .iter()
                .any(|finding| finding.level == level && finding.detail.contains(text))
        };
        assert!(has(Level::Ok, "Apache Kafka 3.9 on brokers 1"));
        assert!(has(Level::Blocker, "ZooKeeper") && has(Level::Blocker, "copied: t-1"));
        assert!(has(Level::Action, "broker 2 has replicas") && has(Level::Change, "offsets: t-0"));
    }
}
