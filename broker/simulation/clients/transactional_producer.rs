//! A producer whose transactions follow each other at once and end differently: a marker that is written late ends the wrong one.

use std::rc::Rc;

use super::Client;
use super::transaction::{TIMEOUT_MS, Transactional, TxnError};
use super::transform::TxnOutcome;
use crate::simulation::plan::OUTPUT;

/// The transactions between two pauses: how long each stays open after its write, in milliseconds.
const OPEN_FOR: [(u64, u64); 2] = [(0, 0), (20, 150)];
/// Longer than the transaction timeout.
const TOO_LONG: (u64, u64) = (TIMEOUT_MS as u64 + 100, TIMEOUT_MS as u64 + 700);
/// How often the transaction of the last epoch stays open too long.
const TIMEOUT_PERMILLE: u64 = 600;

/// Also its transactional id.
pub(crate) fn name(number: usize) -> String {
    format!("transactional-{number}")
}

/// Writes until the faults are over, and leaves no transaction open.
pub(crate) async fn run(client: Rc<Client>, uses_v2: bool) {
    client.context.env.checker.expect_exact(client.writer);
    client.discover(OUTPUT).await;
    let mut producer = Transactional::begin(&client, &client.name, uses_v2).await;
    let mut outcome = TxnOutcome::Committed;
    while !client.context.is_over.get() {
        client.idle().await;
        for open_for in OPEN_FOR {
            if time_out_at_last_epoch(&client, &producer).await.is_err()
                || transact(&client, &producer, outcome, open_for)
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

async fn time_out_at_last_epoch(client: &Client, producer: &Transactional) -> Result<(), TxnError> {
    if producer.is_at_last_epoch() && client.random.borrow_mut().chance(TIMEOUT_PERMILLE) {
        client
            .context
            .env
            .world
            .coverage
            .count("timeouts at the last epoch");
        transact(client, producer, TxnOutcome::Aborted, TOO_LONG).await?;
    }
    Ok(())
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
