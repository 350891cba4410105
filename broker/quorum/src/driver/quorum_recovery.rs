//! Recovers from the permanent loss of a quorum's majority by making a surviving voter the only voter. Shell;
//! the node must be stopped.
//!
//! A control batch with a later epoch is appended that names the node as leader and sole voter. Kafka nodes
//! read it as an ordinary election. The records after it fence the brokers of the other voters: no controller
//! was left to do so, and the next active controller would otherwise consider this node's replicas outdated.
//! The log is marked as having lost records, so that producer ids and epochs jump ahead at the next startup.

use std::path::PathBuf;
use std::sync::Arc;

use controller::broker_changes::{fence_broker, revoke_eligibility};
use metadata::image::{ClusterImage, LogPosition};
use protocol::records::BatchHeader;
use raft::{Batch, ControlRecord, ControlRecords as _, Position, Quorum, Vote, Voter, VoterSet};

use crate::active::ActiveController;
use crate::driver::DriverError;
use crate::driver::startup::{ControlError, StoredQuorum};
use crate::driver::thread::ControlOptions;
use crate::executor;
use crate::format::bootstrap::BootstrapMetadata;
use crate::format::meta_properties::{MetaProperties, MetaPropertiesError};
use crate::log::batches;
use crate::log::disk_full::DiskFullPolicy;
use crate::log::loader::Loader;
use crate::log::markers;
use crate::log::metadata_log::{self, MetadataLog, MetadataLogError, RecoveredLog};
use crate::log::quorum_state;
use crate::log::voters::{ControlBatches, voter};

/// How far the epoch jumps. The other voters may have held elections unknown to this node, whose epochs must
/// not be reused.
pub(crate) const EPOCHS_AHEAD: i32 = 1_000;

#[derive(Debug)]
pub struct SurvivingVoter {
    options: ControlOptions,
    directory: PathBuf,
    local: Voter,
    pub identity: MetaProperties,
    pub voters: Arc<VoterSet>,
    /// The end offset and epoch of its log.
    pub end: Position,
    /// When the last record was written, in milliseconds since 1970.
    pub written_at: Option<i64>,
}

impl SurvivingVoter {
    /// Reads the node's state without modifying it.
    ///
    /// # Errors
    /// There is no log, or it cannot be read.
    pub fn find(options: ControlOptions) -> Result<Self, ControlError> {
        let missing = MetaPropertiesError::Missing {
            key: "directory.id",
        };
        let identity = MetaProperties::load(&options.data_dir)?.ok_or(missing)?;
        let local = voter(
            identity.node_id,
            identity.directory_id,
            &options.controllers,
        );
        let directory = options.data_dir.join(metadata_log::DIRECTORY);
        let log = metadata_log::read(&directory, local.key)?;
        let last = log.batches.last();
        let end = last.map_or(log.start, Batch::end);
        if log
            .snapshot
            .as_ref()
            .is_some_and(|snapshot| snapshot.end.offset > end.offset)
        {
            return Err(ControlError::HalfInstalled);
        }
        let stored = StoredQuorum {
            formatted: &BootstrapMetadata::read(&options.data_dir)?,
            log: &log,
            snapshot: log.snapshot.as_ref(),
        };
        let (_, snapshot_quorum) = stored.recover(&options, &local)?;
        let latest_voters = log
            .batches
            .iter()
            .rev()
            .find_map(|batch| batch.voters.clone());
        let header = last.and_then(|batch| BatchHeader::parse(&batch.bytes).ok());
        Ok(Self {
            voters: latest_voters.unwrap_or(snapshot_quorum.voters),
            end,
            written_at: header.map(|header| header.max_timestamp),
            directory,
            local,
            identity,
            options,
        })
    }

    /// Whether this node is already the only voter.
    pub fn is_sole_voter(&self) -> bool {
        self.voters.is_only(self.local.key)
    }

    /// Makes this node the only voter. At the next startup it becomes leader and commits its whole log.
    ///
    /// # Errors
    /// The log cannot be written.
    pub fn become_sole_voter(self) -> Result<(), ControlError> {
        markers::mark_loss(&self.directory).map_err(MetadataLogError::Io)?;
        let recovered = metadata_log::recover(&self.directory, self.local.key)?;
        let epoch = recovered.vote.epoch.saturating_add(EPOCHS_AHEAD);
        let election = self.election(epoch);
        let mut batches = self.fence_other_voters(&recovered, election.end())?;
        batches.insert(0, election);
        let voted = Some(self.local.key);
        // Store the vote first: the log's epoch must never exceed the vote's.
        let stored = quorum_state::store(&self.directory, Vote { epoch, voted });
        stored.map_err(MetadataLogError::Io)?;
        let executor = executor::create(Default::default())
            .map_err(|cause| ControlError::Executor { cause })?;
        executor.run(async {
            let mut log = MetadataLog::open(&self.directory, recovered, DiskFullPolicy::Fail)?;
            log.append(&batches).await?;
            Ok(log.close().await?)
        })
    }

    fn election(&self, epoch: i32) -> Batch {
        let (id, base_offset) = (self.local.key.id, self.end.offset);
        let voters = Arc::new(VoterSet::new([self.local.clone()]));
        let records = [
            ControlRecord::LeaderChange {
                leader: id,
                voters: vec![id],
                granting: vec![id],
            },
            ControlRecord::KraftVersion(1),
            ControlRecord::Voters(Arc::clone(&voters)),
        ];
        let mut encoder = ControlBatches {
            configured: Quorum::default(),
        };
        Batch {
            base_offset,
            next_offset: base_offset + 3,
            epoch,
            kraft_version: Some(1),
            voters: Some(voters),
            bytes: encoder.batch(base_offset, epoch, &records),
        }
    }

    /// Fences the brokers of the other voters, as a session timeout would. It also removes them from the
    /// eligible leader replicas of the partitions that this node then leads, which would otherwise wait for
    /// them if this node has crashed.
    fn fence_other_voters(
        &self,
        log: &RecoveredLog,
        end: Position,
    ) -> Result<Vec<Batch>, DriverError> {
        let image = self.image(log)?;
        let settings = &self.options.settings;
        let mut controller = ActiveController::new(settings, &image, end);
        let mut written = Vec::new();
        for id in self.voters.ids() {
            let records = fence_broker(controller.proposed(), id, settings);
            written.extend(controller.propose(&records)?);
        }
        for id in self.voters.ids().filter(|id| *id != self.local.key.id) {
            let records = revoke_eligibility(controller.proposed(), id, settings);
            written.extend(controller.propose(&records)?);
        }
        Ok(written)
    }

    fn image(&self, log: &RecoveredLog) -> Result<Arc<ClusterImage>, DriverError> {
        let mut loader = Loader::new(Arc::from(self.identity.cluster_id.as_str()));
        let mut applied = 0;
        if let Some(snapshot) = &log.snapshot {
            let Position { epoch, offset } = snapshot.end;
            let position = LogPosition {
                offset: offset - 1,
                epoch,
            };
            loader.load(position, &snapshot.data, self.local.key.id)?;
            applied = offset;
        }
        for batch in log
            .batches
            .iter()
            .filter(|batch| batch.base_offset >= applied)
        {
            for parsed in batches::split(&batch.bytes)?.0 {
                loader.apply(&[parsed])?;
            }
        }
        Ok(Arc::clone(loader.image()))
    }
}
