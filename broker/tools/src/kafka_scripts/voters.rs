//! `kafka-metadata-quorum add-controller` and `remove-controller`. Shell.

use admin::cluster::Cluster;
use admin::cluster::voters::{NewVoter, parse_directory_id};
use anyhow::{Context as _, Result};
use clap::Args;
use operations::health::{Removal, check_removal};

#[derive(Args, Debug)]
pub(super) struct AddController {
    /// Print the controller that would be added, and change nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Args, Debug)]
pub(super) struct RemoveController {
    /// The controller's node id
    #[arg(short = 'i', long)]
    controller_id: i32,
    /// The id of its metadata directory, which describe --status shows
    #[arg(short = 'd', long, allow_hyphen_values = true)]
    controller_directory_id: String,
    /// Also remove the controller's registration
    #[arg(long)]
    unregister: bool,
    /// Print the controller that would be removed, and change nothing
    #[arg(long)]
    dry_run: bool,
}

impl AddController {
    pub(super) fn run(self, cluster: &mut Cluster) -> Result<()> {
        let voter = NewVoter::from_properties(&cluster.properties)?;
        if !self.dry_run {
            cluster.add_voter(&voter)?;
        }
        let action = if self.dry_run {
            "DRY RUN of adding"
        } else {
            "Added"
        };
        outln!(
            "{action} controller {} with directory id {} and endpoints: {}",
            voter.id,
            voter.directory_id,
            voter.endpoints()
        );
        Ok(())
    }
}

impl RemoveController {
    pub(super) fn run(self, cluster: &mut Cluster) -> Result<()> {
        let voter_id = self.controller_id;
        let voter_directory_id = parse_directory_id(&self.controller_directory_id)?;
        check_removal(cluster, &Removal::Voter(voter_id))?;
        if !self.dry_run {
            cluster.remove_voter(voter_id, voter_directory_id)?;
        }
        let action = if self.dry_run {
            "DRY RUN of removing"
        } else {
            "Removed"
        };
        // Kafka's tool prints two spaces here.
        outln!("{action}  KRaft controller {voter_id} with directory id {voter_directory_id}");
        match (self.unregister, self.dry_run) {
            (false, _) => {}
            (true, true) => outln!("DRY RUN of unregistering KRaft controller {voter_id}"),
            (true, false) => {
                cluster.unregister_former_voter(voter_id).with_context(|| {
                    format!("the voter was removed, but is still registered; retry with kafka-cluster unregister-controller --id {voter_id}")
                })?;
                outln!("Unregistered KRaft controller {voter_id}");
            }
        }
        Ok(())
    }
}
