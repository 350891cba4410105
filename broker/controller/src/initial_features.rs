//! The initial feature levels of a new cluster: the defaults of a release, or those chosen when formatting.
//! Pure.

use std::collections::BTreeMap;

use metadata::image::{ClusterImage, KRAFT_VERSION, METADATA_VERSION};
use metadata::records::{ELIGIBLE_LEADERS, MetadataRecord};
use protocol::releases::{NAMES, OLDEST, level_of};

use crate::ControllerSettings;
use crate::features::{ELR, SUPPORTED, SupportedFeature, elr_config_records, level_record};

/// The feature options of `storage format`.
#[derive(Clone, Copy, Debug, Default)]
pub struct FeatureOptions<'a> {
    /// For example `3.9` or `3.9-IV0`.
    pub release: Option<&'a str>,
    pub levels: &'a [(String, i16)],
    /// The voters are stored in the log instead of each node's configuration.
    pub has_dynamic_quorum: bool,
}

impl SupportedFeature {
    fn level_at(&self, metadata_version: i16) -> i16 {
        let reached = self
            .since
            .iter()
            .filter(|since| **since <= metadata_version);
        reached.fold(0, |level, _| level + 1)
    }
}

/// Builds the feature level records. `metadata.version` comes first, because it determines the versions of
/// later records.
///
/// # Errors
/// Kafka's message for an unknown feature or level, or an invalid combination.
pub fn initial_levels(chosen: &FeatureOptions<'_>) -> Result<Vec<MetadataRecord>, String> {
    let mut requested: BTreeMap<&str, i16> = BTreeMap::new();
    requested.extend(
        chosen
            .levels
            .iter()
            .map(|(name, level)| (name.as_str(), *level)),
    );
    let newest = OLDEST - 1 + i16::try_from(NAMES.len()).unwrap_or(0);
    let metadata_version = match (requested.remove(METADATA_VERSION), chosen.release) {
        (Some(_), Some(_)) => {
            let text =
                "Use --release-version instead of --feature metadata.version=X to avoid ambiguity.";
            return Err(text.to_owned());
        }
        (Some(level), None) if (OLDEST..=newest).contains(&level) => level,
        (Some(level), None) => {
            return Err(format!("No MetadataVersion with feature level {level}"));
        }
        (None, Some(release)) => level_of(release)?,
        (None, None) => newest,
    };
    if let Some(level) = requested.remove(KRAFT_VERSION) {
        check_kraft_version(level, chosen.has_dynamic_quorum)?;
    }
    let mut records = vec![level_record(METADATA_VERSION, metadata_version)];
    let mut others: Vec<_> = SUPPORTED.iter().collect();
    others.retain(|feature| ![METADATA_VERSION, KRAFT_VERSION].contains(&feature.name));
    others.sort_unstable_by_key(|feature| feature.name);
    for feature in &others {
        let name = feature.name;
        let level = requested.remove(name);
        let level = level.unwrap_or_else(|| feature.level_at(metadata_version));
        if !(feature.min..=feature.max).contains(&level) {
            return Err(format!("No feature:{name} with feature level {level}"));
        }
        if name == ELR && level > 0 && metadata_version < ELIGIBLE_LEADERS {
            return Err(format!(
                "{name} could not be set to {level} because it depends on {METADATA_VERSION} level {ELIGIBLE_LEADERS}"
            ));
        }
        if level > 0 {
            records.push(level_record(name, level));
        }
    }
    // An unknown feature is accepted only at level 0.
    match requested.into_iter().find(|(_, level)| *level != 0) {
        Some((name, _)) => {
            let names: Vec<_> = others.iter().map(|feature| feature.name).collect();
            let names = names.join(", ");
            Err(format!(
                "Unsupported feature: {name}. Supported features are: {names}, {KRAFT_VERSION}"
            ))
        }
        None => Ok(records),
    }
}

/// `kraft.version` must be 1 for a dynamic quorum and 0 for a static one.
fn check_kraft_version(level: i16, has_dynamic_quorum: bool) -> Result<(), String> {
    let flags = "--standalone, --initial-controllers, or --no-initial-controllers";
    match (level, has_dynamic_quorum) {
        (0, false) | (1, true) => Ok(()),
        (0, true) => Err(format!(
            "Cannot set {KRAFT_VERSION} to 0 if controller.quorum.voters is empty and one of the flags {flags} is used. For \
             dynamic controllers support, try removing the --feature flag for {KRAFT_VERSION}."
        )),
        (1, false) => Err(format!(
            "Cannot set {KRAFT_VERSION} to 1 unless controller.quorum.voters is empty and one of the flags {flags} is used. \
             For dynamic controllers support, try using one of {flags} and removing controller.quorum.voters."
        )),
        _ => Err(format!(
            "No feature:{KRAFT_VERSION} with feature level {level}"
        )),
    }
}

/// The records that the first active controller writes: the bootstrap records from formatting, or this
/// release's defaults.
pub fn bootstrap_records(
    image: &ClusterImage,
    settings: &ControllerSettings,
    formatted: Vec<MetadataRecord>,
) -> Vec<MetadataRecord> {
    let mut records = formatted;
    if records.is_empty() {
        records = initial_levels(&FeatureOptions::default()).unwrap_or_default();
    }
    let has_elr = |record: &MetadataRecord| matches!(record, MetadataRecord::FeatureLevel(level) if level.name == ELR && level.feature_level > 0);
    if records.iter().any(has_elr) {
        records.extend(elr_config_records(image, settings));
    }
    records
}

#[cfg(test)]
mod tests {
    use protocol::releases::name_of;

    use super::*;

    fn levels(chosen: &FeatureOptions<'_>) -> Result<Vec<(String, i16)>, String> {
        let level = |record| {
            let MetadataRecord::FeatureLevel(level) = record else {
                panic!("{record:?}");
            };
            (level.name, level.feature_level)
        };
        Ok(initial_levels(chosen)?.into_iter().map(level).collect())
    }

    fn of_release(release: &str) -> Result<String, String> {
        let release = Some(release);
        let levels = levels(&FeatureOptions {
            release,
            ..FeatureOptions::default()
        })?;
        let texts: Vec<_> = levels
            .iter()
            .map(|(name, level)| format!("{name}={level}"))
            .collect();
        Ok(texts.join(" "))
    }

    #[test]
    fn a_release_determines_the_default_levels() {
        let previous = "metadata.version=30 eligible.leader.replicas.version=1 group.version=1 share.version=1 streams.version=1 transaction.version=2";
        assert_eq!(of_release("4.3").unwrap(), previous);
        let newest = "metadata.version=33 eligible.leader.replicas.version=1 group.version=1 share.version=2 streams.version=1 transaction.version=2";
        assert_eq!(of_release("4.4").unwrap(), newest);
        assert_eq!(of_release("4.4.7").unwrap(), newest);
        assert_eq!(of_release("3.7").unwrap(), "metadata.version=19");
        assert_eq!(of_release("3.7-IV2").unwrap(), "metadata.version=17");
        let without_elr = "metadata.version=25 group.version=1 transaction.version=2";
        assert_eq!(of_release("4.0").unwrap(), without_elr);
        for unknown in ["3.2", "4.5", "", "3", "4.3-IV"] {
            let text = of_release(unknown).unwrap_err();
            assert!(text.starts_with("Unknown metadata.version"), "{text}");
        }
        assert_eq!(
            (name_of(7), name_of(33), name_of(34)),
            ("3.3-IV3", "4.4-IV2", "?")
        );
    }

    fn chosen(
        levels_chosen: &[(&str, i16)],
        has_dynamic_quorum: bool,
    ) -> Result<Vec<(String, i16)>, String> {
        let levels_chosen: Vec<_> = levels_chosen
            .iter()
            .map(|(name, level)| ((*name).to_owned(), *level))
            .collect();
        levels(&FeatureOptions {
            release: None,
            levels: &levels_chosen,
            has_dynamic_quorum,
        })
    }

    #[test]
    fn individual_levels_must_be_compatible() {
        let off = chosen(
            &[("group.version", 0), (ELR, 0), ("share.version", 0)],
            true,
        )
        .unwrap();
        assert_eq!(
            off,
            [
                ("metadata.version".to_owned(), 33),
                ("streams.version".to_owned(), 1),
                ("transaction.version".to_owned(), 2)
            ]
        );
        let rejected = |one, dynamic| chosen(&[one], dynamic).unwrap_err();
        assert!(rejected(("nope", 1), true).starts_with("Unsupported feature: nope."));
        assert!(rejected(("group.version", 7), true).ends_with("feature level 7"));
        assert!(rejected((METADATA_VERSION, 6), true).ends_with("feature level 6"));
        assert!(rejected((KRAFT_VERSION, 0), true).starts_with("Cannot set kraft.version to 0"));
        assert!(rejected((KRAFT_VERSION, 1), false).starts_with("Cannot set kraft.version to 1"));
        assert!(
            chosen(&[(KRAFT_VERSION, 1)], true).is_ok()
                && chosen(&[(KRAFT_VERSION, 0)], false).is_ok()
        );
        let text = chosen(&[(METADATA_VERSION, 20), (ELR, 1)], true).unwrap_err();
        assert!(
            text.ends_with("depends on metadata.version level 23"),
            "{text}"
        );
    }
}
