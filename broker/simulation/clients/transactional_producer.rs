//! A producer whose transactions follow each other at once and end differently: a marker that is written late ends the wrong one.

use std::rc::Rc;

use super::Client;
use super::transaction::{Transactional, TxnError};
use super::transform::TxnOutcome;
use crate::simulation::plan::OUTPUT;

/// The transactions between two pauses: how long each stays open after its write, in milliseconds.
const OPEN_FOR: [(u64, u64); 2] = [(0, 0), (20, 150)];

/// Writes until the faults are over, and leaves no transaction open.
pub(crate) async fn run(client: Rc<Client>, uses_v2: bool) {
    client.context.env.checker.expect_exact(client.writer);
    client.discover(OUTPUT).await;
    let mut producer = Transactional::begin(&client, &client.name, uses_v2).await;
    let mut outcome = TxnOutcome::Committed;
    while !client.context.is_over.get() {
        client.idle().await;
        for open_for in OPEN_FOR {
            if transact(&client, &producer, outcome, open_for)
                .await
                .is_err()
            {
                producer = Transactional::begin(&client, &client.name, uses_v2).await;
            }
            outcome = match outcome {
                TxnOutcome::Committed => TxnOutcome::Aborted,
                TxnOutcome::Aborted => TxnOutcome::Committed,
            };
        }
    }
}

async fn transact(
    client: &Client,
    producer: &Transactional,
    outcome: TxnOutcome,
    open_for: (u64, u64),
) -> Result<(), TxnError> {
    let env = &client.context.env;
    let values = client.next_values(1);
    let partition = client.output_for(client.writer.into());
    producer.write(partition, &[(values[0], None)]).await?;
    client.pause(open_for).await;
    producer.end(outcome == TxnOutcome::Committed).await?;
    env.checker.ended(&values, outcome);
    env.world.coverage.count(match outcome {
        TxnOutcome::Committed => "transactions committed",
        TxnOutcome::Aborted => "transactions aborted",
    });
    Ok(())
}
