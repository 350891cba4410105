//! The feature levels of Kafka's releases: `version-mapping` and `feature-dependencies`, which both `kafka-features`
//! and `kafka-storage` have. Pure.

use std::fmt::Write as _;

use admin::text::number;
use anyhow::{Context as _, Result, ensure};
use clap::Subcommand;
use controller::features::{ELR, SUPPORTED};
use controller::initial_features::{FeatureOptions, initial_levels};
use metadata::image::{KRAFT_VERSION, METADATA_VERSION};
use metadata::records::{ELIGIBLE_LEADERS, MetadataRecord};
use protocol::releases::{NAMES, level_of, name_of};

use crate::text::pair;

/// In the order in which Kafka prints them.
const FEATURES: [&str; 6] = [
    KRAFT_VERSION,
    "transaction.version",
    "group.version",
    ELR,
    "share.version",
    "streams.version",
];
/// The level of `metadata.version` from which `kraft.version` defaults to 1: 3.9-IV0.
const DYNAMIC_QUORUM_LEVEL: i16 = 21;

#[derive(Debug, Clone, Subcommand)]
pub(crate) enum ReleaseCommand {
    /// Show the feature levels of an Apache Kafka release
    VersionMapping {
        /// For example 3.9 [default: the latest]
        #[arg(short, long, value_name = "VERSION")]
        release_version: Option<String>,
    },
    /// Show what the level of a feature requires
    FeatureDependencies {
        /// May be repeated
        #[arg(short, long, required = true, value_name = "NAME=LEVEL", value_parser = feature_level)]
        feature: Vec<(String, i16)>,
    },
}

impl ReleaseCommand {
    pub(crate) fn text(&self) -> Result<String> {
        match self {
            Self::VersionMapping { release_version } => {
                version_mapping(release_version.as_deref().unwrap_or(NAMES[NAMES.len() - 1]))
            }
            Self::FeatureDependencies { feature } => feature
                .iter()
                .map(|(name, level)| dependencies(name, *level))
                .collect(),
        }
    }
}

pub(super) fn feature_level(text: &str) -> Result<(String, i16)> {
    let (name, level) = pair(text)?;
    Ok((name, number(&level)?))
}

/// The default level of each feature in a release, beginning with `metadata.version`.
pub(super) fn levels_of(release: &str) -> Result<Vec<(String, i16)>> {
    let metadata_level = level_of(release).map_err(anyhow::Error::msg)?;
    let options = FeatureOptions {
        release: Some(release),
        ..Default::default()
    };
    let records = initial_levels(&options).map_err(anyhow::Error::msg)?;
    let default_level = |name: &str| {
        if name == KRAFT_VERSION {
            return i16::from(metadata_level >= DYNAMIC_QUORUM_LEVEL);
        }
        let level = records.iter().find_map(|record| {
            let MetadataRecord::FeatureLevel(feature) = record else {
                return None;
            };
            (feature.name == name).then_some(feature.feature_level)
        });
        level.unwrap_or(0)
    };
    let mut levels = vec![(METADATA_VERSION.to_owned(), metadata_level)];
    levels.extend(FEATURES.map(|name| (name.to_owned(), default_level(name))));
    Ok(levels)
}

fn version_mapping(release: &str) -> Result<String> {
    let mut text = String::new();
    for (name, level) in levels_of(release)? {
        if name == METADATA_VERSION {
            writeln!(text, "{name}={level} ({release})")?;
        } else {
            writeln!(text, "{name}={level}")?;
        }
    }
    Ok(text)
}

fn dependencies(name: &str, level: i16) -> Result<String> {
    let feature = SUPPORTED.iter().find(|feature| feature.name == name);
    let feature = feature.with_context(|| format!("Unknown feature: {name}"))?;
    ensure!(
        (feature.min..=feature.max).contains(&level),
        "Feature level {level} is not supported for feature {name}"
    );
    Ok(if name == METADATA_VERSION {
        format!("{name}={level} ({}) has no dependencies.\n", name_of(level))
    } else if name == ELR && level > 0 {
        let required = name_of(ELIGIBLE_LEADERS);
        format!(
            "{name}={level} requires:\n    {METADATA_VERSION}={ELIGIBLE_LEADERS} ({required})\n"
        )
    } else {
        format!("{name}={level} has no dependencies.\n")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_supported_feature_has_a_level() {
        let levels = levels_of("4.0").unwrap();
        assert_eq!(levels.len(), SUPPORTED.len());
        assert_eq!(
            Vec::from_iter(levels.iter().map(|(_, level)| *level)),
            [25, 1, 2, 1, 0, 0, 0]
        );
    }
}
