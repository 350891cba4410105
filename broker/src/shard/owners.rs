//! Scatter and gather over partitions, with one message to each owning shard. Shell.

use std::future::Future;
use std::rc::Rc;

use protocol::partition_id::PartitionId;

use crate::shard::Shard;

/// Groups items by the shard that owns their partition, and keeps their order within each group.
pub(crate) fn by_owner<T>(
    shard: &Shard,
    items: impl IntoIterator<Item = T>,
    id: impl Fn(&T) -> PartitionId,
) -> Vec<(usize, Vec<T>)> {
    let mut groups: Vec<(usize, Vec<T>)> = Vec::new();
    for item in items {
        let owner = shard.owner_of(id(&item));
        match groups.iter_mut().find(|(of, _)| *of == owner) {
            Some((_, group)) => group.push(item),
            None => groups.push((owner, vec![item])),
        }
    }
    groups
}

/// Runs `work` concurrently on each shard with that shard's part. The results are in no particular order.
pub(crate) async fn on_owners<T, R, F, Fut>(
    shard: &Rc<Shard>,
    parts: impl IntoIterator<Item = (usize, T)>,
    work: F,
) -> Vec<R>
where
    T: Send + 'static,
    R: Send + 'static,
    F: FnOnce(Rc<Shard>, T) -> Fut + Clone + Send + 'static,
    Fut: Future<Output = Vec<R>> + 'static,
{
    let mut local = None;
    let mut calls = shard.mailbox.group();
    let mut replies = Vec::new();
    for (owner, part) in parts {
        if owner == shard.index {
            local = Some(part);
            continue;
        }
        let work = work.clone();
        let call = move |owner: Rc<Shard>| work(owner, part);
        replies.push(calls.send(owner, call));
        calls.room().await;
    }
    let mut results = match local {
        Some(part) => work(Rc::clone(shard), part).await,
        None => Vec::new(),
    };
    for reply in replies {
        results.append(&mut reply.await);
    }
    results
}

/// Sorts indexed results by their index, and drops the index.
pub(crate) fn in_order<R>(mut results: Vec<(usize, R)>) -> Vec<R> {
    results.sort_unstable_by_key(|(position, _)| *position);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Runs `lookup` for each query on the shard that owns its partition, on all shards concurrently. The results are
/// in the order of the queries.
pub(crate) async fn query_owners<Q, R, F, Fut>(
    shard: &Rc<Shard>,
    queries: Vec<(PartitionId, Q)>,
    lookup: F,
) -> Vec<R>
where
    Q: Send + 'static,
    R: Send + 'static,
    F: Fn(Rc<Shard>, PartitionId, Q) -> Fut + Clone + Send + 'static,
    Fut: Future<Output = R> + 'static,
{
    let is_queried = |moving| queries.iter().any(|(id, _)| *id == moving);
    shard.moves.wait_for(is_queried).await;
    let queries = queries.into_iter().enumerate();
    let queries = queries.map(|(position, (id, query))| (position, id, query));
    let lookup_all = |owner, queries| lookup_all(owner, queries, lookup);
    let queries = by_owner(shard, queries, |(_, id, _)| *id);
    in_order(on_owners(shard, queries, lookup_all).await)
}

/// Runs the queries of one shard, on that shard.
async fn lookup_all<Q, R, F, Fut>(
    shard: Rc<Shard>,
    queries: Vec<(usize, PartitionId, Q)>,
    lookup: F,
) -> Vec<(usize, R)>
where
    F: Fn(Rc<Shard>, PartitionId, Q) -> Fut,
    Fut: Future<Output = R>,
{
    let mut results = Vec::with_capacity(queries.len());
    let mut pieces = shard.long_work.pieces();
    for (position, id, query) in queries {
        pieces.spend(1).await;
        results.push((position, lookup(Rc::clone(&shard), id, query).await));
    }
    results
}
