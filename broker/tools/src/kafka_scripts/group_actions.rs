//! `--list` and `--delete`, as `kafka-share-groups` and `kafka-streams-groups` have them in common. Shell.

use std::collections::BTreeSet;

use admin::cluster::Cluster;
use admin::cluster::error::BrokerError;
use admin::text::join;
use anyhow::{Result, ensure};
use host::escape::escaped;
use protocol::messages::ListedGroup;

use crate::text::columns;

#[derive(Debug, Clone, Copy)]
pub(super) struct GroupType {
    /// As `ListGroups` returns it.
    name: &'static str,
    capitalized: &'static str,
    states: &'static [&'static str],
    /// Why a group that is not listed cannot be deleted, before and after its name.
    not_listed: (&'static str, &'static str),
    /// What ends the list of deleted groups after a partial failure.
    full_stop: &'static str,
}

/// The outcome of `--delete`.
#[derive(Debug, Default)]
pub(super) struct Deletion {
    pub(super) deleted: Vec<String>,
    /// Group ids and reasons.
    failed: Vec<(String, String)>,
}

impl GroupType {
    pub(super) const SHARE: Self = Self {
        name: "share",
        capitalized: "Share",
        states: &["Stable", "Dead", "Empty"],
        not_listed: (
            "org.apache.kafka.common.errors.GroupIdNotFoundException",
            "is not a share group",
        ),
        full_stop: "",
    };
    pub(super) const STREAMS: Self = Self {
        name: "streams",
        capitalized: "Streams",
        states: &[
            "Stable",
            "Dead",
            "Empty",
            "Assigning",
            "Reconciling",
            "NotReady",
        ],
        not_listed: (
            "java.lang.IllegalArgumentException",
            "does not exist or is not a streams group",
        ),
        full_stop: ".",
    };

    fn groups(self, cluster: &mut Cluster) -> Result<Vec<ListedGroup>> {
        let mut groups = cluster.groups()?;
        groups.retain(|group| group.group_type.eq_ignore_ascii_case(self.name));
        Ok(groups)
    }

    /// The groups that are named, or all if none is.
    pub(super) fn selected(self, cluster: &mut Cluster, named: &[String]) -> Result<Vec<String>> {
        if named.is_empty() {
            let all = self.groups(cluster)?.into_iter();
            return Ok(all.map(|group| group.group_id).collect());
        }
        let mut seen = BTreeSet::new();
        let distinct = named.iter().filter(|name| seen.insert(*name));
        Ok(distinct.cloned().collect())
    }

    /// With `states`, prints a table of the groups in these states, or of all if the list is empty.
    pub(super) fn print_list(self, cluster: &mut Cluster, states: Option<&[String]>) -> Result<()> {
        let Some(states) = states else {
            for group in self.groups(cluster)? {
                outln!("{}", escaped(&group.group_id));
            }
            return Ok(());
        };
        let is_same = |given: &String, state: &str| given.trim().eq_ignore_ascii_case(state);
        let is_valid = |given| self.states.iter().any(|state| is_same(given, state));
        ensure!(
            states.iter().all(is_valid),
            "Invalid state list '{}'. Valid states are: {}",
            states.join(","),
            self.states.join(", ")
        );
        let mut groups = self.groups(cluster)?;
        groups.retain(|group| {
            states.is_empty() || (states.iter()).any(|given| is_same(given, &group.group_state))
        });
        let rows = groups.into_iter();
        let rows = Vec::from_iter(rows.map(|group| vec![group.group_id, group.group_state]));
        outln!("{}", columns(&[("GROUP", 15), ("STATE", 0)], &rows, " "));
        Ok(())
    }

    /// Deletes those of the groups that are of this type and empty.
    pub(super) fn delete(self, cluster: &mut Cluster, names: Vec<String>) -> Result<Deletion> {
        let groups = self.groups(cluster)?;
        let mut deletion = Deletion::default();
        for name in names {
            let shown = escaped(&name);
            let failure = match groups.iter().find(|group| group.group_id == name) {
                None => {
                    let (exception, reason) = self.not_listed;
                    Some(format!("{exception}: Group '{shown}' {reason}."))
                }
                Some(group) if group.group_state != "Empty" => Some(format!(
                    "org.apache.kafka.common.errors.GroupNotEmptyException: {} group '{shown}' is not EMPTY.",
                    self.capitalized
                )),
                Some(_) => {
                    let error = cluster.delete_group(&name).err();
                    error.as_ref().map(BrokerError::java_style)
                }
            };
            match failure {
                Some(reason) => deletion.failed.push((name, reason)),
                None => deletion.deleted.push(name),
            }
        }
        Ok(deletion)
    }

    pub(super) fn print_deletion(self, deletion: &Deletion) -> Result<()> {
        let kind = self.name;
        let deleted = quoted(&deletion.deleted);
        if deletion.failed.is_empty() {
            outln!("Deletion of requested {kind} groups ({deleted}) was successful.");
            return Ok(());
        }
        outln!("\nError: Deletion of some {kind} groups failed:");
        for (name, reason) in &deletion.failed {
            let name = escaped(name);
            outln!("* Group '{name}' could not be deleted due to: {reason}");
        }
        if !deleted.is_empty() {
            let full_stop = self.full_stop;
            outln!("\nThese {kind} groups were deleted successfully: {deleted}{full_stop}");
        }
        Ok(())
    }
}

pub(super) fn quoted<'a>(names: impl IntoIterator<Item = &'a String>) -> String {
    let names = names.into_iter();
    join(names.map(|name| format!("'{}'", escaped(name))), ", ")
}
