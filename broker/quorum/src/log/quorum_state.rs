//! The `quorum-state` file, which persists the epoch and vote. The format is Kafka's plus a trailing checksum,
//! because a corrupted digit would still parse as a valid epoch or vote. Shell.

use std::fs;
use std::io;
use std::path::Path;

use protocol::types::Uuid;
use raft::{ReplicaKey, Vote};
use storage::durable_file;

use crate::log::voters::{replica_key, uuid_of};

const FILE: &str = "quorum-state";
const NO_NODE: i64 = -1;
const NONE: &str = "none";

#[derive(Debug, thiserror::Error)]
pub enum QuorumStateError {
    #[error("cannot read {FILE}: {0}")]
    Io(#[from] io::Error),
    #[error("{FILE} has no usable {key}")]
    Malformed { key: &'static str },
    #[error("{FILE} is corrupt: checksum mismatch")]
    Corrupt,
}

/// Loads the vote. `local` is this node: older releases recorded only that the node had voted, always for itself.
pub(crate) fn load(directory: &Path, local: ReplicaKey) -> Result<Vote, QuorumStateError> {
    match fs::read_to_string(directory.join(FILE)) {
        Ok(text) => parse(&text, local),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vote::default()),
        Err(error) => Err(error.into()),
    }
}

/// Checks that the file, if present, is valid.
///
/// # Errors
/// The file is unreadable, malformed or corrupt.
pub fn check(directory: &Path) -> Result<(), QuorumStateError> {
    load(directory, replica_key(-1, Uuid::ZERO)).map(|_| ())
}

pub(crate) fn store(directory: &Path, vote: Vote) -> io::Result<()> {
    durable_file::replace(directory, FILE, text(vote).as_bytes())
}

fn text(vote: Vote) -> String {
    let id = vote.voted.map_or(NO_NODE, |key| i64::from(key.id));
    let directory = vote.voted.map_or(Uuid::ZERO, uuid_of);
    // `votedNode` lets an older release read the file after a downgrade.
    let node = vote.voted.map(|key| (key.directory.0 >> 64).to_string());
    let node = node.unwrap_or_else(|| NONE.to_owned());
    let fields = format!(
        "{{\"leaderId\":-1,\"leaderEpoch\":{},\"votedId\":{id},\"votedDirectoryId\":\"{directory}\",\
         \"votedNode\":\"{node}\",\"data_version\":1",
        vote.epoch
    );
    format!("{fields}{}", checksum_suffix(&fields))
}

const CHECKSUM: &str = ",\"checksum\":";

/// The checksum field and closing brace that follow `fields`.
fn checksum_suffix(fields: &str) -> String {
    format!("{CHECKSUM}\"{:08x}\"}}", crc32c::crc32c(fields.as_bytes()))
}

/// Whether the checksum is wrong. Files of older releases have none.
fn is_corrupt(text: &str) -> bool {
    let end = text.find(CHECKSUM).map(|at| text.split_at(at));
    end.is_some_and(|(fields, end)| end != checksum_suffix(fields))
}

fn parse(text: &str, local: ReplicaKey) -> Result<Vote, QuorumStateError> {
    if is_corrupt(text) {
        return Err(QuorumStateError::Corrupt);
    }
    let field = |key: &'static str| {
        let start = text
            .find(&format!("\"{key}\":"))
            .map(|at| at + key.len() + 3);
        let rest = start.and_then(|start| text.get(start..))?;
        let end = rest.find([',', '}'])?;
        Some(rest[..end].trim().trim_matches('"'))
    };
    let malformed = |key| QuorumStateError::Malformed { key };
    let number = |key| field(key).and_then(|text| text.parse::<i32>().ok());
    let epoch = number("leaderEpoch").filter(|epoch| *epoch >= 0);
    let epoch = epoch.ok_or_else(|| malformed("leaderEpoch"))?;
    let has_voted = field("votedNode").ok_or_else(|| malformed("votedNode"))? != NONE;
    let voted = match field("votedDirectoryId") {
        _ if !has_voted => None,
        None => Some(local),
        Some(directory) => {
            let directory = directory.parse().ok();
            let directory = directory.ok_or_else(|| malformed("votedDirectoryId"))?;
            let id = number("votedId").ok_or_else(|| malformed("votedId"))?;
            Some(replica_key(id, directory))
        }
    };
    Ok(Vote { epoch, voted })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn local() -> ReplicaKey {
        replica_key(1, Uuid::from_u128((12 << 64) + 5))
    }

    #[test]
    fn epoch_and_vote_round_trip() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(load(directory.path(), local()).unwrap(), Vote::default());
        for voted in [None, Some(replica_key(2, Uuid::from_u128(u128::MAX)))] {
            let vote = Vote { epoch: 7, voted };
            store(directory.path(), vote).unwrap();
            assert_eq!(load(directory.path(), local()).unwrap(), vote);
        }
    }

    #[test]
    fn a_flipped_bit_is_detected() {
        let vote = Vote {
            epoch: 47,
            voted: Some(local()),
        };
        let written = text(vote);
        let fields = written.find(CHECKSUM).unwrap();
        for at in 0..fields {
            let mut changed = written.clone().into_bytes();
            changed[at] ^= 1;
            let changed = String::from_utf8(changed).unwrap();
            assert!(parse(&changed, local()).is_err(), "{changed}");
        }
    }

    #[test]
    fn a_legacy_vote_is_for_the_local_node() {
        let legacy =
            r#"{"leaderId":-1,"leaderEpoch":47,"votedId":1,"votedNode":"12","data_version":1}"#;
        let vote = parse(legacy, local()).unwrap();
        assert_eq!((vote.epoch, vote.voted), (47, Some(local())));
        let no_vote = legacy.replace("\"12\"", "\"none\"");
        assert_eq!(parse(&no_vote, local()).unwrap().voted, None);
    }

    #[test]
    fn a_malformed_file_is_rejected() {
        for text in [
            "",
            "{}",
            "{\"leaderEpoch\":x,\"votedNode\":\"none\"}",
            "{\"leaderEpoch\":4}",
        ] {
            assert!(parse(text, local()).is_err(), "{text}");
        }
    }
}
