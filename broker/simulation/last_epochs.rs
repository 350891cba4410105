//! Brings a transactional id close to its last producer epoch, which takes a client 32,000 transactions.

use std::rc::Rc;

use coordinator::machine::Now;
use coordinator::txn::init::{InitOutcome, InitRequest};
use coordinator::txn::transactions::Transactions;
use protocol::error_code::ErrorCode;
use runtime::tasks;

use super::clients::RETRY_BACKOFF;
use super::clients::transaction::TIMEOUT_MS;
use super::cluster::Cluster;
use crate::shard::Shard;

impl Cluster<'_> {
    pub(crate) fn skip_epochs(&mut self, transactional_id: &str, epoch: i16) {
        let now = self.env.world.now();
        for node in self
            .nodes
            .iter_mut()
            .filter(|node| node.machine.thread_runs_from(now) == now)
        {
            let Some(shards) = node.broker.as_ref().and_then(|broker| broker.shards()) else {
                continue;
            };
            node.run(move || {
                for shard in shards.iter() {
                    tasks::spawn(initialize(
                        Rc::clone(shard),
                        transactional_id.to_owned(),
                        epoch,
                    ))
                    .detach();
                }
            });
        }
    }
}

/// `InitProducerId` of another producer, with a higher epoch in its record. Coordinators that lack the id write nothing.
async fn initialize(shard: Rc<Shard>, transactional_id: String, epoch: i16) {
    let request = InitRequest {
        transactional_id,
        timeout_ms: TIMEOUT_MS,
        expected: None,
    };
    let decide = |transactions: &mut Transactions, now: Now| {
        let mut decision = transactions.init(&request, None, now);
        if let InitOutcome::Ready(producer) = decision.response
            && let Some(metadata) = &mut decision.records[0].metadata
        {
            metadata.producer.epoch = producer.epoch.max(epoch);
        }
        decision
    };
    for running in shard.transactions.coordinators.all_active() {
        // The first attempt aborts an ongoing transaction.
        while running.write(&shard, decide).await
            == Ok(InitOutcome::Rejected(ErrorCode::ConcurrentTransactions))
        {
            tasks::sleep(RETRY_BACKOFF).await;
        }
    }
}
