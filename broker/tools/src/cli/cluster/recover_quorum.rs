//! `millrace cluster recover-quorum`: reports the state of a surviving controller and makes it the
//! only voter. Shell.

use std::fmt::Write as _;

use anyhow::bail;
use host::directory::DirectoryLock;
use host::owner::as_owner_of;
use quorum::driver::quorum_recovery::SurvivingVoter;
use quorum::format::data_dirs;
use quorum::node_options::control_options;
use runtime::clock;

use super::arguments::RecoverQuorumArguments;
use crate::cli::arguments::StartArguments;
use crate::cli::{configure_like_service, write_output};

const DATA_LOSS_WARNING: &str = "What the others have decided after that is lost: topics, settings, users, who leads a partition and who is in \
                    sync.\nTheir brokers count as dead: replicas lead that are in sync here.\n";
const NEXT_STEPS: &str = "This node will lead alone. Start it, then let others join with empty directories (millrace storage format \
                    --no-initial-controllers).\nStart brokers again that run: those that knew more keep to it.\nNever start another controller with its old directory again, nor with \
                    controller.quorum.voters: they would go on as a cluster of their own.\n";

/// Changes nothing without `--execute`.
pub(super) fn run(arguments: &RecoverQuorumArguments) -> anyhow::Result<()> {
    let start = StartArguments {
        file: arguments.config.clone(),
        data: arguments.data.clone(),
        ..StartArguments::default()
    };
    let (settings, _) = configure_like_service(start)?;
    let options = control_options(&settings);
    if !settings.cluster.has_controller || options.controllers.is_empty() {
        bail!(
            "this node is not a controller with a controller listener; check process.roles and controller.listener.names"
        );
    }
    data_dirs::check(&settings.data_dir, &settings.metadata_dir)?;
    as_owner_of(&settings.metadata_dir, || {
        let _lock = DirectoryLock::take(&settings.metadata_dir)?;
        recover(SurvivingVoter::find(options)?, arguments)
    })
}

fn recover(survivor: SurvivingVoter, arguments: &RecoverQuorumArguments) -> anyhow::Result<()> {
    write_output(&describe_survivor(&survivor))?;
    if survivor.is_sole_voter() {
        write_output("It decides alone already: nothing to recover.\n")?;
        return Ok(());
    }
    write_output(DATA_LOSS_WARNING)?;
    if arguments.execute {
        survivor.become_sole_voter()?;
        write_output(NEXT_STEPS).map_err(|error| {
            anyhow::anyhow!("{error}, but the quorum is recovered\n{NEXT_STEPS}")
        })?;
    } else {
        write_output("Nothing was changed; --execute does it.\n")?;
    }
    Ok(())
}

fn describe_survivor(survivor: &SurvivingVoter) -> String {
    let own = survivor.identity.node_id;
    let mut text = format!("cluster {}\nvoters:\n", survivor.identity.cluster_id);
    for voter in survivor.voters.iter() {
        let id = voter.key.id;
        let address = voter.endpoints.first();
        let address = address.map(|endpoint| format!("{}:{}", endpoint.host, endpoint.port));
        let address = address.unwrap_or_default();
        let note = if id == own { ", this node" } else { "" };
        let _ = writeln!(text, "  {id} at {address}{note}"); // writing to a String cannot fail, here and below
    }
    let end = survivor.end;
    let _ = writeln!(
        text,
        "This node's log ends in epoch {} at offset {}.",
        end.epoch, end.offset
    );
    if let Some(written_at) = survivor.written_at {
        let ago = clock::now_ms().saturating_sub(written_at).max(0) / 1_000;
        let _ = writeln!(text, "Its last record was written {ago} s ago.");
    }
    text
}
