//! Reports the settings of the brokers' files that dynamic configs override. Pure.

use std::collections::BTreeMap;

use admin::broker_status::OverriddenSetting;
use admin::text::some_of;

use super::evidence::Evidence;
use super::problem::{Problem, ProblemKind};

/// Brokers with the same overridden setting share a problem.
pub(super) fn problems(evidence: &Evidence) -> Vec<Problem> {
    let mut brokers_by_setting: BTreeMap<&OverriddenSetting, Vec<i32>> = BTreeMap::new();
    for (id, details) in &evidence.details {
        let statuses = details.status.iter();
        for setting in statuses.flat_map(|status| &status.health.overridden_settings) {
            brokers_by_setting.entry(setting).or_default().push(*id);
        }
    }
    brokers_by_setting
        .into_iter()
        .map(|(setting, brokers)| problem(setting, &brokers))
        .collect()
}

fn problem(setting: &OverriddenSetting, brokers: &[i32]) -> Problem {
    let OverriddenSetting {
        name, stored_name, ..
    } = setting;
    let ids = some_of(brokers.iter().map(i32::to_string));
    let (noun, id) = match brokers {
        [_] => ("broker", ids.as_str()),
        _ => ("brokers", "ID"),
    };
    let (scope, change) = if setting.is_cluster_wide {
        ("all brokers", format!("\"\" {stored_name}=VALUE"))
    } else {
        ("the broker", format!("{id} --unset {stored_name}"))
    };
    ProblemKind::OverriddenSetting.with(format!(
        "the setting {name} in the configuration of {noun} {ids} has no effect, because another value is stored for {scope}. Run `millrace config set broker {change}`, or remove the setting from the configuration"
    ))
}
