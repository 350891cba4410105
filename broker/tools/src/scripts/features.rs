//! `kafka-features`. Shell.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use clap::{Args, Subcommand};
use protocol::messages::api_versions_request::ApiVersionsRequest;
use protocol::messages::api_versions_response::ApiVersionsResponse;
use protocol::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use protocol::releases::{level_of, name_of};

use crate::cluster::error::{check, check_with_message};
use crate::cluster::{ANY, Cluster, TIMEOUT_MS};
use crate::scripts::Script;
use crate::text::{join, number, pair};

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
    Describe,
    Upgrade(Update),
    Downgrade(Update),
    Disable(Update),
}

#[derive(Args, Debug)]
pub(super) struct Update {
    #[arg(long, required_unless_present = "metadata")]
    feature: Vec<String>,
    #[arg(long, value_parser = level_of)]
    metadata: Option<i16>,
    #[arg(long)]
    r#unsafe: bool,
    #[arg(long)]
    dry_run: bool,
}

impl Script for Features {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let (verb, update) = match self.action {
            FeatureAction::Describe => return describe(cluster),
            FeatureAction::Upgrade(update) => ("upgrade", update),
            FeatureAction::Downgrade(update) => ("downgrade", update),
            FeatureAction::Disable(update) => ("disable", update),
        };
        let level = |text: &String| {
            if verb == "disable" {
                Ok((text.clone(), 0))
            } else {
                pair(text).and_then(|(name, level)| Ok((name, number(&level)?)))
            }
        };
        let mut levels: BTreeMap<String, i16> =
            update.feature.iter().map(level).collect::<Result<_>>()?;
        levels.extend(
            update
                .metadata
                .map(|level| (METADATA_VERSION.into(), level)),
        );
        let upgrade_type = match (verb, update.r#unsafe) {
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
                validate_only: update.dry_run,
            },
        )?;
        let feature_results = response
            .results
            .into_iter()
            .try_for_each(|result| check_with_message(result.error_code, result.error_message));
        check_with_message(response.error_code, response.error_message)
            .and(feature_results)
            .with_context(|| format!("Could not {verb} {}", join(levels.keys(), ", ")))?;
        for (name, level) in levels {
            let to = if verb == "disable" {
                String::new()
            } else {
                format!(" to {level}")
            };
            outln!(
                "{name} {} {verb}d{to}.",
                if update.dry_run { "can be" } else { "was" }
            );
        }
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

fn describe(cluster: &mut Cluster) -> Result<()> {
    let mut response = api_versions(cluster, ANY)?;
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
