//! Consume, transform, produce: each record of the usual topics becomes one of the output topic, exactly once. What has been
//! consumed is committed in the same transaction as what was made of it.

use std::collections::BTreeMap;
use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::messages::offset_fetch_request::{OffsetFetchRequest, OffsetFetchRequestGroup};
use protocol::partition_id::PartitionId;

use super::Client;
use super::consumer::{Got, Isolation, Positions};
use super::transaction::{Kind, Transactional, Trouble};
use super::values::Source;
use crate::simulation::plan::{OUTPUT, is_plain};
use crate::simulation::truth::Group;

/// What becomes of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Committed,
    Aborted,
}

impl Client {
    /// The positions that a group has committed, when no transaction may change them any more.
    pub(crate) async fn committed_offsets(&self, group: &str) -> Positions {
        let request = OffsetFetchRequest {
            groups: vec![OffsetFetchRequestGroup {
                group_id: group.to_owned(),
                member_epoch: -1,
                topics: None,
                ..Default::default()
            }],
            require_stable: true,
            ..Default::default()
        };
        let code_of = |answer: &protocol::messages::offset_fetch_response::OffsetFetchResponse| {
            let group = &answer.groups[0];
            let partitions = group.topics.iter().flat_map(|topic| &topic.partitions);
            let mut codes = partitions.map(|partition| partition.error_code);
            codes.find(|code| *code != 0).unwrap_or(group.error_code)
        };
        let answer = self.ask_coordinator((Kind::Group, group), (&request, 9), code_of);
        let (answer, code) = answer.await;
        assert_eq!(code, ErrorCode::None, "the offsets of {group}");
        let known = self.topics.borrow();
        let id_of = |name: &str| {
            known
                .iter()
                .find(|topic| topic.name == name)
                .map(|it| it.id)
        };
        let committed = answer.groups[0].topics.iter().flat_map(|topic| {
            let id = id_of(&topic.name);
            let partitions = topic.partitions.iter();
            partitions.filter_map(move |it| Some(((id?, it.partition_index), it.committed_offset)))
        });
        committed.filter(|(_, offset)| *offset >= 0).collect()
    }
}

/// Transforms until the faults are over and nothing is left, or another takes its name over.
pub(crate) async fn run(client: Rc<Client>, group: Group, is_newer: bool) {
    let name = format!("transform-{group}");
    let truth = &client.site.around.truth;
    truth.expect_transformed(client.writer, group);
    client.discover(OUTPUT).await;
    loop {
        let transactions = Transactional::begin(&client, &name, is_newer).await;
        let mut positions = client.committed_offsets(&name).await;
        loop {
            client.idle().await;
            match step(&client, &transactions, &name, &mut positions).await {
                Ok(false) if client.site.is_over.get() => {
                    return truth.transformed(group, positions);
                }
                Ok(_) => {}
                Err(trouble) => {
                    client.site.around.world.tally.count(match trouble {
                        Trouble::Abort => "transactions that had to be aborted",
                        Trouble::Fenced => "producers fenced",
                        Trouble::Died => "producers that died in a transaction",
                    });
                    break;
                }
            }
        }
    }
}

/// One transaction, if there is anything to transform. An open one that is in trouble is ended by the next producer of the
/// same name.
async fn step(
    client: &Client,
    transactions: &Transactional,
    group: &str,
    positions: &mut Positions,
) -> Result<bool, Trouble> {
    let mut next = positions.clone();
    let fetched = client
        .fetch(&mut next, Isolation::Committed, 0, &is_plain)
        .await;
    if !fetched.is_whole {
        client.refresh().await;
    }
    if fetched.records.is_empty() {
        *positions = next; // past records that were deleted
        return Ok(fetched.has_more || !fetched.is_whole);
    }
    let mut outputs: BTreeMap<PartitionId, Vec<_>> = BTreeMap::new();
    for Got { id, offset, .. } in &fetched.records {
        let value = client.next_values(1)[0];
        let to = client.output_for(*offset);
        outputs.entry(to).or_default().push((
            value,
            Some(Source {
                id: *id,
                offset: *offset,
            }),
        ));
    }
    let truth = &client.site.around.truth;
    let values: Vec<_> = outputs
        .values()
        .flatten()
        .map(|(value, _)| *value)
        .collect();
    for (to, records) in &outputs {
        transactions.write(*to, records).await?;
    }
    transactions.commit_offsets(group, &next).await?;
    let fate = match client.draw((0, 9)) {
        0 | 1 => Fate::Aborted,
        2 => {
            truth.ended(&values, Fate::Aborted);
            return Err(Trouble::Died);
        }
        _ => Fate::Committed,
    };
    transactions.end(fate == Fate::Committed).await?;
    truth.ended(&values, fate);
    if fate == Fate::Committed {
        client
            .site
            .around
            .world
            .tally
            .count("transactions committed");
        *positions = next;
    } else {
        client.site.around.world.tally.count("transactions aborted");
    }
    Ok(true)
}
