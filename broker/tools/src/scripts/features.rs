//! `kafka-features`. Shell.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use clap::{Args, Subcommand};
use protocol::messages::api_versions_request::ApiVersionsRequest;
use protocol::messages::api_versions_response::ApiVersionsResponse;
use protocol::messages::update_features_request::{FeatureUpdateKey, UpdateFeaturesRequest};
use protocol::releases::{level_of, name_of};

use crate::cluster::refused::{check, check_told};
use crate::cluster::{ANY, Cluster, TIMEOUT_MS};
use crate::scripts::Script;
use crate::target::PropertyReader;
use crate::text::{join, number, pair};

const METADATA_VERSION: &str = "metadata.version";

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
    fn run(self, cluster: &mut Cluster, _: PropertyReader) -> Result<()> {
        let (verb, update) = match self.action {
            FeatureAction::Describe => return describe(cluster),
            FeatureAction::Upgrade(it) => ("upgrade", it),
            FeatureAction::Downgrade(it) => ("downgrade", it),
            FeatureAction::Disable(it) => ("disable", it),
        };
        let level = |text: &String| {
            if verb == "disable" {
                Ok((text.clone(), 0))
            } else {
                pair(text).and_then(|it| Ok((it.0, number(&it.1)?)))
            }
        };
        let mut levels: BTreeMap<String, i16> =
            update.feature.iter().map(level).collect::<Result<_>>()?;
        levels.extend(update.metadata.map(|it| (METADATA_VERSION.into(), it)));
        let upgrade_type = match (verb, update.r#unsafe) {
            ("upgrade", _) => 1,
            (_, false) => 2,
            (_, true) => 3,
        };
        let updates = levels.iter().map(|(name, level)| FeatureUpdateKey {
            feature: name.clone(),
            max_version_level: *level,
            allow_downgrade: false,
            upgrade_type,
        });
        let answer = cluster.ask(
            ANY,
            &UpdateFeaturesRequest {
                timeout_ms: TIMEOUT_MS,
                feature_updates: updates.collect(),
                validate_only: update.dry_run,
            },
        )?;
        let of_each = answer
            .results
            .into_iter()
            .try_for_each(|it| check_told(it.error_code, it.error_message));
        check_told(answer.error_code, answer.error_message)
            .and(of_each)
            .with_context(|| format!("Could not {verb} {}", join(levels.keys(), ", ")))?;
        for (name, level) in levels {
            let to = if verb == "disable" {
                String::new()
            } else {
                format!(" to {level}")
            };
            say!(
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
    };
    let answer = cluster.ask(node, &request)?;
    check(answer.error_code).map(|()| answer)
}

fn describe(cluster: &mut Cluster) -> Result<()> {
    let mut answer = api_versions(cluster, ANY)?;
    answer
        .supported_features
        .sort_by(|one, other| one.name.cmp(&other.name));
    for it in &answer.supported_features {
        let (name, epoch) = (&it.name, answer.finalized_features_epoch);
        let level = answer
            .finalized_features
            .iter()
            .find(|it| it.name == *name)
            .map_or(0, |it| it.max_version_level);
        let [min, max, level] = [it.min_version, it.max_version, level].map(|it| {
            if name == METADATA_VERSION {
                name_of(it).into()
            } else {
                it.to_string()
            }
        });
        say!(
            "Feature: {name:40}  SupportedMinVersion: {min:15}  SupportedMaxVersion: {max:15}  FinalizedVersionLevel: {level:15}  Epoch: {epoch}"
        );
    }
    Ok(())
}
