//! A producer whose transactions follow each other at once and end differently: a marker that is written late ends the wrong one.

use std::rc::Rc;

use super::Client;
use super::transaction::{Transactional, Trouble};
use super::transform::Fate;
use crate::simulation::plan::OUTPUT;

/// The transactions between two pauses: how long each stays open after its write, in milliseconds.
const OPEN_FOR: [(u64, u64); 2] = [(0, 0), (20, 150)];

/// Writes until the faults are over, and leaves no transaction open.
pub(crate) async fn run(client: Rc<Client>, is_newer: bool) {
    client.site.around.truth.expect_exact(client.writer);
    client.discover(OUTPUT).await;
    let mut producer = Transactional::begin(&client, &client.name, is_newer).await;
    let mut fate = Fate::Committed;
    while !client.site.is_over.get() {
        client.idle().await;
        for open_for in OPEN_FOR {
            if transact(&client, &producer, fate, open_for).await.is_err() {
                producer = Transactional::begin(&client, &client.name, is_newer).await;
            }
            fate = match fate {
                Fate::Committed => Fate::Aborted,
                Fate::Aborted => Fate::Committed,
            };
        }
    }
}

async fn transact(
    client: &Client,
    producer: &Transactional,
    fate: Fate,
    open_for: (u64, u64),
) -> Result<(), Trouble> {
    let around = &client.site.around;
    let values = client.next_values(1);
    let partition = client.output_for(client.writer.into());
    producer.write(partition, &[(values[0], None)]).await?;
    client.pause(open_for).await;
    producer.end(fate == Fate::Committed).await?;
    around.truth.ended(&values, fate);
    around.world.tally.count(match fate {
        Fate::Committed => "transactions committed",
        Fate::Aborted => "transactions aborted",
    });
    Ok(())
}
