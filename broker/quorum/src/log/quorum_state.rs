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
const NOBODY: i64 = -1;
const NONE: &str = "none";

#[derive(Debug, thiserror::Error)]
pub enum QuorumStateError {
    #[error("cannot read {FILE}: {0}")]
    Io(#[from] io::Error),
    #[error("{FILE} has no usable {key}")]
    Malformed { key: &'static str },
    #[error("{FILE} is corrupt: checksum mismatch")]
    Damaged,
}

/// Loads the vote. `own` is this node: older releases recorded only that the node had voted, always for itself.
pub fn load(directory: &Path, own: ReplicaKey) -> Result<Vote, QuorumStateError> {
    match fs::read_to_string(directory.join(FILE)) {
        Ok(text) => parse(&text, own),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vote::default()),
        Err(error) => Err(error.into()),
    }
}

/// Checks that the file, if present, is valid.
pub fn check(directory: &Path) -> Result<(), QuorumStateError> {
    load(directory, replica_key(-1, Uuid::ZERO)).map(|_| ())
}

pub fn store(directory: &Path, vote: Vote) -> io::Result<()> {
    durable_file::replace(directory, FILE, text(vote).as_bytes())
}

fn text(vote: Vote) -> String {
    let id = vote.voted.map_or(NOBODY, |key| i64::from(key.id));
    let directory = vote.voted.map_or(Uuid::ZERO, uuid_of);
    // `votedNode` lets an older release read the file after a downgrade.
    let node = vote.voted.map(|key| (key.directory.0 >> 64).to_string());
    let node = node.unwrap_or_else(|| NONE.to_owned());
    let fields = format!(
        "{{\"leaderId\":-1,\"leaderEpoch\":{},\"votedId\":{id},\"votedDirectoryId\":\"{directory}\",\
         \"votedNode\":\"{node}\",\"data_version\":1",
        vote.epoch
    );
    format!("{fields}{}", end_of(&fields))
}

const CHECKSUM: &str = ",\"checksum\":";

/// The checksum field and closing brace that follow `fields`.
fn end_of(fields: &str) -> String {
    format!("{CHECKSUM}\"{:08x}\"}}", crc32c::crc32c(fields.as_bytes()))
}

/// Whether the checksum is wrong. Files of older releases have none.
fn is_corrupt(text: &str) -> bool {
    let end = text.find(CHECKSUM).map(|at| text.split_at(at));
    end.is_some_and(|(fields, end)| end != end_of(fields))
}

fn parse(text: &str, own: ReplicaKey) -> Result<Vote, QuorumStateError> {
    if is_corrupt(text) {
        return Err(QuorumStateError::Damaged);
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
        None => Some(own),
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

    fn own() -> ReplicaKey {
        replica_key(1, Uuid::from_u128((12 << 64) + 5))
    }

    #[test]
    fn epoch_and_vote_return_as_they_were_stored() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(load(directory.path(), own()).unwrap(), Vote::default());
        for voted in [None, Some(replica_key(2, Uuid::from_u128(u128::MAX)))] {
            let vote = Vote { epoch: 7, voted };
            store(directory.path(), vote).unwrap();
            assert_eq!(load(directory.path(), own()).unwrap(), vote);
        }
    }

    #[test]
    fn a_changed_digit_is_no_other_epoch_or_vote() {
        let vote = Vote {
            epoch: 47,
            voted: Some(own()),
        };
        let written = text(vote);
        let fields = written.find(CHECKSUM).unwrap();
        for at in 0..fields {
            let mut changed = written.clone().into_bytes();
            changed[at] ^= 1;
            let changed = String::from_utf8(changed).unwrap();
            assert!(parse(&changed, own()).is_err(), "{changed}");
        }
    }

    #[test]
    fn the_vote_of_a_former_version_was_for_this_node() {
        let former =
            r#"{"leaderId":-1,"leaderEpoch":47,"votedId":1,"votedNode":"12","data_version":1}"#;
        let vote = parse(former, own()).unwrap();
        assert_eq!((vote.epoch, vote.voted), (47, Some(own())));
        let nobody = former.replace("\"12\"", "\"none\"");
        assert_eq!(parse(&nobody, own()).unwrap().voted, None);
    }

    #[test]
    fn a_damaged_file_is_refused_rather_than_a_vote_forgotten() {
        for text in [
            "",
            "{}",
            "{\"leaderEpoch\":x,\"votedNode\":\"none\"}",
            "{\"leaderEpoch\":4}",
        ] {
            assert!(parse(text, own()).is_err(), "{text}");
        }
    }
}
