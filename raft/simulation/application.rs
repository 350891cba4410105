//! The simulated application. It keeps a digest of the batches that it has applied, in order, and the current quorum.

use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use raft::{
    Batch, ControlRecord, ControlRecords, DirectoryId, Endpoint, Position, Quorum, ReplicaKey,
    Snapshot, Voter, VoterSet,
};

use super::stored::change;

/// The state after the last applied batch.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Application {
    pub(crate) end: Position,
    digest: u64,
    /// The quorum from the log, if the log has one.
    quorum: Option<Quorum>,
}

impl Application {
    pub(crate) fn apply(&mut self, batch: &Batch) {
        self.end = batch.end();
        self.digest = mix(self.digest, digest(batch));
        let mut quorum = self.quorum.clone().unwrap_or_default();
        if change(&mut quorum, batch) {
            self.quorum = Some(quorum);
        }
    }

    pub(crate) fn snapshot(&self) -> Snapshot {
        let mut out = BytesMut::new();
        out.put_i32(self.end.epoch);
        out.put_i64(self.end.offset);
        out.put_u64(self.digest);
        if let Some(quorum) = &self.quorum {
            out.put_i16(quorum.kraft_version);
            quorum.voters.iter().for_each(|voter| put(&mut out, voter));
        }
        Snapshot {
            end: self.end,
            data: out.freeze(),
        }
    }

    pub(crate) fn read(mut bytes: &[u8]) -> Option<Self> {
        let end = Position {
            epoch: bytes.try_get_i32().ok()?,
            offset: bytes.try_get_i64().ok()?,
        };
        let digest = bytes.try_get_u64().ok()?;
        let quorum = if bytes.is_empty() {
            None
        } else {
            let kraft_version = bytes.try_get_i16().ok()?;
            let mut voters = Vec::new();
            while !bytes.is_empty() {
                voters.push(voter(&mut bytes)?);
            }
            let voters = Arc::new(VoterSet::new(voters));
            Some(Quorum {
                kraft_version,
                voters,
            })
        };
        Some(Self {
            end,
            digest,
            quorum,
        })
    }
}

fn put(out: &mut BytesMut, voter: &Voter) {
    out.put_i32(voter.key.id);
    out.put_u128(voter.key.directory.0);
    out.put_i16(voter.kraft_versions.0);
    out.put_i16(voter.kraft_versions.1);
    out.put_u16(voter.endpoints[0].port);
}

fn voter(bytes: &mut &[u8]) -> Option<Voter> {
    let key = ReplicaKey {
        id: bytes.try_get_i32().ok()?,
        directory: DirectoryId(bytes.try_get_u128().ok()?),
    };
    let versions = (bytes.try_get_i16().ok()?, bytes.try_get_i16().ok()?);
    Some(member(key, versions, bytes.try_get_u16().ok()?))
}

/// Creates a voter with its advertised endpoint.
pub(crate) fn member(key: ReplicaKey, kraft_versions: (i16, i16), port: u16) -> Voter {
    let endpoint = Endpoint {
        listener: "CONTROLLER".into(),
        host: format!("node-{}", key.id),
        port,
    };
    Voter {
        key,
        endpoints: vec![endpoint],
        kraft_versions,
    }
}

/// Encodes control records as text, and decodes the application's snapshots.
#[derive(Clone, Debug)]
pub(crate) struct Records {
    /// The quorum for a snapshot that has none.
    pub(crate) configured: Quorum,
}

impl ControlRecords for Records {
    fn batch(&mut self, base_offset: i64, epoch: i32, records: &[ControlRecord]) -> Bytes {
        format!("{base_offset} {epoch} {records:?}").into()
    }

    fn quorum_of(&self, snapshot: &Bytes) -> Option<Quorum> {
        let state = Application::read(snapshot)?;
        Some(state.quorum.unwrap_or_else(|| self.configured.clone()))
    }
}

/// A digest that identifies a batch.
pub(crate) fn digest(batch: &Batch) -> u64 {
    let bytes = batch.bytes.iter().fold(0x811C_9DC5, |hash: u64, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01B3)
    });
    let offsets = mix(
        batch.base_offset.unsigned_abs(),
        batch.next_offset.unsigned_abs(),
    );
    mix(mix(offsets, batch.epoch.unsigned_abs().into()), bytes)
}

fn mix(a: u64, b: u64) -> u64 {
    let z = (a.rotate_left(17) ^ b).wrapping_mul(0xFF51_AFD7_ED55_8CCD);
    z ^ (z >> 32)
}
