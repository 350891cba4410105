//! `kafka-features`. Shell.

use std::collections::BTreeMap;

use admin::cluster::error::{check, check_with_message};
use admin::cluster::{ANY, Cluster, TIMEOUT_MS};
use anyhow::{Result, ensure};
use clap::{Args, Subcommand};
use protocol::messages::{
    ApiVersionsRequest, ApiVersionsResponse, FeatureUpdateKey, UpdateFeaturesRequest,
};
use protocol::releases::{level_of, name_of};

use super::releases::{ReleaseCommand, feature_level, levels_of};
use crate::kafka_scripts::Script;

const METADATA_VERSION: &str = "metadata.version";
/// The upgrade types of `UpdateFeatures`.
const UPGRADE: i8 = 1;
const SAFE_DOWNGRADE: i8 = 2;
const UNSAFE_DOWNGRADE: i8 = 3;

#[derive(Args, Debug)]
pub(super) struct Features {
    #[command(subcommand)]
    action: FeatureAction,
}

#[derive(Debug, Subcommand)]
enum FeatureAction {
    /// Show the supported and finalized levels of the features
    Describe {
        /// Show the supported levels of this node
        #[arg(long, value_parser = clap::value_parser!(i32).range(0..))]
        node_id: Option<i32>,
    },
    /// Raise the levels of features
    Upgrade(Update),
    /// Lower the levels of features
    Downgrade(Update),
    /// Set features to level 0
    Disable(Update),
    #[command(flatten)]
    Release(ReleaseCommand),
}

#[derive(Args, Debug)]
pub(super) struct Update {
    /// NAME=LEVEL, or only the name for disable; may be repeated
    #[arg(long, required_unless_present_any = ["metadata", "release_version"])]
    feature: Vec<String>,
    /// The level of metadata.version, for example 3.9-IV0
    #[arg(long, value_parser = level_of)]
    metadata: Option<i16>,
    /// Set all features to their levels in this Apache Kafka release
    #[arg(long, conflicts_with_all = ["feature", "metadata"])]
    release_version: Option<String>,
    /// Request a downgrade even if it loses metadata
    #[arg(long)]
    r#unsafe: bool,
    /// Have the controller validate the change without applying it
    #[arg(long)]
    dry_run: bool,
}

impl Script for Features {
    const ACCEPTS_CONTROLLERS: bool = true;

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        match self.action {
            FeatureAction::Describe { node_id } => describe(cluster, node_id.unwrap_or(ANY)),
            FeatureAction::Upgrade(update) => update.run(cluster, "upgrade"),
            FeatureAction::Downgrade(update) => update.run(cluster, "downgrade"),
            FeatureAction::Disable(update) => update.run(cluster, "disable"),
            FeatureAction::Release(command) => {
                outln!("{}", command.text()?.trim_end());
                Ok(())
            }
        }
    }
}

impl Update {
    fn levels(&self, verb: &str) -> Result<BTreeMap<String, i16>> {
        let mut levels = BTreeMap::new();
        if let Some(release) = &self.release_version {
            ensure!(verb != "disable", "disable needs a --feature");
            levels.extend(levels_of(release)?);
            levels.retain(|_, level| verb != "upgrade" || *level > 0);
        }
        levels.extend(self.metadata.map(|level| (METADATA_VERSION.into(), level)));
        for text in &self.feature {
            let (name, level) = if verb == "disable" {
                (text.clone(), 0)
            } else {
                feature_level(text)?
            };
            let earlier = levels.insert(name.clone(), level);
            ensure!(
                earlier.is_none(),
                "Feature {name} was specified more than once."
            );
        }
        Ok(levels)
    }

    fn run(&self, cluster: &mut Cluster, verb: &str) -> Result<()> {
        let levels = self.levels(verb)?;
        let upgrade_type = match (verb, self.r#unsafe) {
            ("upgrade", _) => UPGRADE,
            (_, false) => SAFE_DOWNGRADE,
            (_, true) => UNSAFE_DOWNGRADE,
        };
        let updates = levels.iter().map(|(name, level)| FeatureUpdateKey {
            feature: name.clone(),
            max_version_level: *level,
            allow_downgrade: false,
            upgrade_type,
        });
        let response = cluster.call(
            ANY,
            &UpdateFeaturesRequest {
                timeout_ms: TIMEOUT_MS,
                feature_updates: updates.collect(),
                validate_only: self.dry_run,
            },
        )?;
        let mut failures = 0;
        for (name, level) in &levels {
            let to = if verb == "disable" {
                String::new()
            } else {
                format!(" to {level}")
            };
            let mut own = response
                .results
                .iter()
                .filter(|result| result.feature == *name);
            let result = check_with_message(response.error_code, response.error_message.clone())
                .and_then(|()| {
                    own.try_for_each(|result| {
                        check_with_message(result.error_code, result.error_message.clone())
                    })
                });
            failures += usize::from(result.is_err());
            match (result, self.dry_run) {
                (Ok(()), true) => outln!("{name} can be {verb}d{to}."),
                (Ok(()), false) => outln!("{name} was {verb}d{to}."),
                (Err(error), true) => outln!("Can not {verb} {name}{to}. {error}"),
                (Err(error), false) => outln!("Could not {verb} {name}{to}. {error}"),
            }
        }
        ensure!(
            failures == 0,
            "{failures} out of {} operation(s) failed.",
            levels.len()
        );
        Ok(())
    }
}

pub(super) fn api_versions(cluster: &mut Cluster, node: i32) -> Result<ApiVersionsResponse> {
    let request = ApiVersionsRequest {
        client_software_name: env!("CARGO_PKG_NAME").into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        ..Default::default()
    };
    let response = cluster.call(node, &request)?;
    check(response.error_code).map(|()| response)
}

fn describe(cluster: &mut Cluster, node: i32) -> Result<()> {
    let mut response = api_versions(cluster, node)?;
    response
        .supported_features
        .sort_by(|one, other| one.name.cmp(&other.name));
    for feature in &response.supported_features {
        let name = &feature.name;
        let epoch = response.finalized_features_epoch;
        let level = response
            .finalized_features
            .iter()
            .find(|finalized| finalized.name == *name)
            .map_or(0, |finalized| finalized.max_version_level);
        let [min, max, level] = [feature.min_version, feature.max_version, level].map(|version| {
            if name == METADATA_VERSION {
                name_of(version).into()
            } else {
                version.to_string()
            }
        });
        outln!(
            "Feature: {name:40}  SupportedMinVersion: {min:15}  SupportedMaxVersion: {max:15}  FinalizedVersionLevel: {level:15}  Epoch: {epoch}"
        );
    }
    Ok(())
}
