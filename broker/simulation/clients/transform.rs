//! Consume, transform, produce: each record of the usual topics becomes one of the output topic, exactly once. What has been
//! consumed is committed in the same transaction as what was made of it.

use std::collections::BTreeMap;
use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::messages::{OffsetFetchRequest, OffsetFetchRequestGroup};
use protocol::partition_id::PartitionId;

use super::Client;
use super::consumer::{ConsumedRecord, Isolation, Positions};
use super::transaction::{CoordinatorType, Transactional, TxnError};
use super::values::Source;
use crate::simulation::checker::Group;
use crate::simulation::plan::{OUTPUT, is_plain};

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TxnOutcome {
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
        let code_of = |response: &protocol::messages::OffsetFetchResponse| {
            let group = &response.groups[0];
            let partitions = group.topics.iter().flat_map(|topic| &topic.partitions);
            let mut codes = partitions.map(|partition| partition.error_code);
            codes.find(|code| *code != 0).unwrap_or(group.error_code)
        };
        let pending =
            self.call_coordinator((CoordinatorType::Group, group), (&request, 9), code_of);
        let (response, code) = pending.await;
        assert_eq!(code, ErrorCode::None, "the offsets of {group}");
        let known = self.topics.borrow();
        let id_of = |name: &str| {
            known
                .iter()
                .find(|topic| topic.name == name)
                .map(|topic| topic.id)
        };
        let committed = response.groups[0].topics.iter().flat_map(|topic| {
            let id = id_of(&topic.name);
            let partitions = topic.partitions.iter();
            partitions.filter_map(move |partition| {
                Some((
                    PartitionId::new(id?, partition.partition_index),
                    partition.committed_offset,
                ))
            })
        });
        committed.filter(|(_, offset)| *offset >= 0).collect()
    }
}

/// Transforms until the faults are over and nothing is left, or it is fenced.
pub(crate) async fn run(client: Rc<Client>, group: Group, uses_v2: bool) {
    let name = format!("transform-{group}");
    let checker = &client.context.env.checker;
    checker.expect_transformed(client.writer, group);
    client.discover(OUTPUT).await;
    loop {
        let transactions = Transactional::begin(&client, &name, uses_v2).await;
        let mut positions = client.committed_offsets(&name).await;
        loop {
            client.idle().await;
            match step(&client, &transactions, &name, &mut positions).await {
                Ok(false) if client.context.is_over.get() => {
                    return checker.transformed(group, positions);
                }
                Ok(_) => {}
                Err(txn_error) => {
                    client.context.env.world.coverage.count(match txn_error {
                        TxnError::Abort => "transactions that had to be aborted",
                        TxnError::Fenced => "producers fenced",
                        TxnError::Died => "producers that died in a transaction",
                    });
                    break;
                }
            }
        }
    }
}

/// One transaction, if there is anything to transform. A failed one is ended by the next producer with the same
/// transactional id.
async fn step(
    client: &Client,
    transactions: &Transactional,
    group: &str,
    positions: &mut Positions,
) -> Result<bool, TxnError> {
    let mut next = positions.clone();
    let fetched = client
        .fetch(&mut next, Isolation::Committed, 0, &is_plain)
        .await;
    if !fetched.is_complete {
        client.refresh().await;
    }
    if fetched.records.is_empty() {
        *positions = next; // past records that were deleted
        return Ok(fetched.has_more || !fetched.is_complete);
    }
    let mut outputs: BTreeMap<PartitionId, Vec<_>> = BTreeMap::new();
    for ConsumedRecord { id, offset, .. } in &fetched.records {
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
    let checker = &client.context.env.checker;
    let values: Vec<_> = outputs
        .values()
        .flatten()
        .map(|(value, _)| *value)
        .collect();
    for (to, records) in &outputs {
        transactions.write(*to, records).await?;
    }
    transactions.commit_offsets(group, &next).await?;
    let outcome = match client.draw((0, 9)) {
        0 | 1 => TxnOutcome::Aborted,
        2 => {
            checker.ended(&values, TxnOutcome::Aborted);
            return Err(TxnError::Died);
        }
        _ => TxnOutcome::Committed,
    };
    transactions.end(outcome == TxnOutcome::Committed).await?;
    checker.ended(&values, outcome);
    if outcome == TxnOutcome::Committed {
        client
            .context
            .env
            .world
            .coverage
            .count("transactions committed");
        *positions = next;
    } else {
        client
            .context
            .env
            .world
            .coverage
            .count("transactions aborted");
    }
    Ok(true)
}
