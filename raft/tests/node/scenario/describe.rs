//! Formats messages, outputs and states as the lines of a trace.

use std::fmt::Write;

use raft::{
    Batch, EpochState, Outcome, Output, Persist, Position, Quorum, ReplicaKey, Request, Response,
    Snapshot, Status, VoterSet,
};

fn key(key: ReplicaKey) -> String {
    match key.directory.0 {
        0 => key.id.to_string(),
        directory => format!("{}/{directory}", key.id),
    }
}

fn keys(keys: &[ReplicaKey]) -> String {
    if keys.is_empty() {
        return "none".into();
    }
    let keys: Vec<String> = keys.iter().copied().map(key).collect();
    keys.join(", ")
}

fn voters(voters: &VoterSet) -> String {
    let voters: Vec<ReplicaKey> = voters.iter().map(|voter| voter.key).collect();
    keys(&voters)
}

fn quorum(quorum: &Quorum) -> String {
    format!(
        "voters {} (version {})",
        voters(&quorum.voters),
        quorum.kraft_version
    )
}

/// Epoch and offset, as in `3:17`.
fn at(position: Position) -> String {
    format!("{}:{}", position.epoch, position.offset)
}

fn batch(batch: &Batch) -> String {
    let text = String::from_utf8_lossy(&batch.bytes);
    format!("{}:{} {text}", batch.epoch, batch.base_offset)
}

fn batches(all: &[Batch]) -> String {
    match all {
        [] => "nothing".into(),
        _ => all.iter().map(batch).collect::<Vec<_>>().join(", "),
    }
}

fn snapshot(snapshot: &Snapshot) -> String {
    format!(
        "snapshot {} [{}]",
        at(snapshot.end),
        String::from_utf8_lossy(&snapshot.data)
    )
}

pub(crate) fn request(request: &Request) -> String {
    let recipient = |voter: &Option<ReplicaKey>| {
        voter.map_or(String::new(), |voter| format!(" voter={}", key(voter)))
    };
    match request {
        Request::Vote(vote) => format!(
            "{} candidate={} epoch={} log_end={}{}",
            if vote.pre_vote { "PreVote" } else { "Vote" },
            key(vote.candidate),
            vote.epoch,
            at(vote.log_end),
            recipient(&vote.voter),
        ),
        Request::BeginEpoch {
            epoch,
            leader,
            voter,
        } => {
            format!(
                "BeginQuorumEpoch leader={leader} epoch={epoch}{}",
                recipient(voter)
            )
        }
        Request::EndEpoch {
            epoch,
            leader,
            successors,
        } => {
            format!(
                "EndQuorumEpoch leader={leader} epoch={epoch} successors={}",
                keys(successors)
            )
        }
        Request::Fetch(fetch) => format!(
            "Fetch log_end={} epoch={} replica={} high_watermark={}",
            at(fetch.log_end),
            fetch.epoch,
            key(fetch.replica),
            fetch.high_watermark
        ),
        Request::FetchSnapshot {
            epoch,
            snapshot,
            position,
            ..
        } => {
            format!(
                "FetchSnapshot snapshot={} position={position} epoch={epoch}",
                at(*snapshot)
            )
        }
    }
}

pub(crate) fn response(response: &Response) -> String {
    let leader = response
        .leader
        .map_or_else(|| "none".into(), |leader| leader.to_string());
    let outcome = match &response.outcome {
        Outcome::Rejected(rejection) => format!("{rejection:?}"),
        Outcome::Vote { granted: true } => "granted".into(),
        Outcome::Vote { granted: false } => "denied".into(),
        Outcome::Acknowledged => "acknowledged".into(),
        Outcome::Records {
            high_watermark,
            batches: all,
            ..
        } => {
            format!("{}; high_watermark={high_watermark}", batches(all))
        }
        Outcome::Diverging(end) => format!("diverges after {}", at(*end)),
        Outcome::Snapshot(id) => format!("needs snapshot {}", at(*id)),
        Outcome::SnapshotPart {
            position,
            size,
            bytes,
            ..
        } => {
            let part = String::from_utf8_lossy(bytes);
            format!(
                "bytes {position} to {} of {size}: [{part}]",
                position + bytes.len()
            )
        }
    };
    format!("(epoch {}, leader {leader}) {outcome}", response.epoch)
}

pub(crate) fn epoch_state(epoch_state: &EpochState) -> String {
    let leader = epoch_state
        .leader
        .map_or_else(|| "none".into(), |leader| leader.to_string());
    format!(
        "{:?} in epoch {}, leader {leader}",
        epoch_state.role, epoch_state.epoch
    )
}

fn write(write: &Persist) -> String {
    let mut parts = Vec::new();
    if let Some(vote) = write.vote() {
        let voted = vote.voted.map_or_else(|| "none".into(), key);
        parts.push(format!("epoch {} and vote for {voted}", vote.epoch));
    }
    parts.extend(write.snapshot().map(snapshot));
    parts.extend(write.truncate_to().map(|to| {
        if write.is_log_replaced() {
            format!("a new log from {to} on")
        } else {
            format!("truncation to {to}")
        }
    }));
    parts.extend(write.batches().iter().map(batch));
    parts.extend(write.compact_to().map(|to| format!("compaction to {to}")));
    parts.join(", ")
}

pub(crate) fn output(out: &mut String, id: i32, output: &Output) {
    let mut line = |text: String| writeln!(out, "  {id} {text}").unwrap();
    if let Some(fault) = &output.protocol_error {
        line(format!("reports a protocol error: {fault}"));
    }
    if let Some(new) = &output.epoch_state {
        line(format!("is {}", epoch_state(new)));
    }
    if let Some(persist) = &output.persist {
        line(format!("writes {}", write(persist)));
    }
    if let Some(installed) = &output.install {
        line(format!("installs {}", snapshot(installed)));
    }
    if !output.committed.is_empty() {
        line(format!("applies {}", batches(&output.committed)));
    }
    for changed in &output.changes {
        match &changed.result {
            Ok(()) => line("has changed the voters".into()),
            Err(error) => line(format!("does not change the voters: {error}")),
        }
    }
    if output.rejected_append.is_some() {
        line("rejects the append".into());
    }
}

pub(crate) fn status(out: &mut String, id: i32, status: &Status) {
    let (start, end) = (status.log_start.offset, at(status.log_end));
    writeln!(
        out,
        "{id} is {}; log {start}..{end}, durable to {}, committed {}, snapshot {}; {}",
        epoch_state(&status.epoch_state),
        status.durable_end,
        status.committed,
        at(status.snapshot),
        quorum(&status.quorum),
    )
    .unwrap();
}
