//! After the faults: the clients see a whole cluster, which takes and gives records, and everything is read once more.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use protocol::error_code::ErrorCode;
use protocol::records::BatchOptions;

use super::clients::consumer::{Isolation, Positions};
use super::clients::producer::{Acks, batch};
use super::clients::{Client, Site, all_topics};

#[derive(Debug, Default)]
pub(crate) struct Finale {
    is_done: Cell<bool>,
    waits_for: RefCell<String>,
}

impl Finale {
    pub(crate) fn is_done(&self) -> bool {
        self.is_done.get()
    }

    pub(crate) fn waits_for(&self) -> String {
        self.waits_for.borrow().clone()
    }

    fn note(&self, what: String) {
        *self.waits_for.borrow_mut() = what;
    }
}

pub(crate) async fn settle(site: Rc<Site>, finale: Rc<Finale>) {
    let client = Client::new(&site, "last");
    while !site.at_work.borrow().is_empty() {
        finale.note(format!("the end of {:?}", site.at_work.borrow()));
        client.pause((100, 200)).await;
    }
    wait_until_in_sync(&client, &finale).await;
    while client.topics.borrow().is_empty() {
        finale.note(String::from("the topics"));
        client.pause((1, 50)).await;
        client.refresh().await;
    }
    let last = write_everywhere(&client, &finale).await;
    for isolation in [Isolation::Uncommitted, Isolation::Committed] {
        read_everything(&client, isolation, &last, &finale).await;
    }
    wait_until_in_sync(&client, &finale).await;
    finale.is_done.set(true);
}

/// Reads past the `last` records: a leader that has just taken office does not know yet that they are committed.
async fn read_everything(client: &Client, isolation: Isolation, last: &Positions, finale: &Finale) {
    let mut positions = Positions::default();
    loop {
        let fetched = client.fetch(&mut positions, isolation, 0, &|_| true).await;
        if isolation == Isolation::Committed {
            client.site.around.truth.read_committed(&fetched.records);
        }
        let is_past = last
            .iter()
            .all(|(id, offset)| positions.get(id) > Some(offset));
        if is_past && fetched.is_whole && !fetched.has_more {
            return;
        }
        finale.note(format!("{isolation:?} records behind {positions:?}"));
        client.pause((1, 50)).await;
        client.refresh().await;
    }
}

async fn wait_until_in_sync(client: &Client, finale: &Finale) {
    while let Err(missing) = all_in_sync(client).await {
        finale.note(missing);
        client.pause((100, 200)).await;
    }
}

/// Whether some broker says that every replica of every partition is in sync.
async fn all_in_sync(client: &Client) -> Result<(), String> {
    let broker = client.any_broker();
    let answer = client.call(broker, &all_topics()).await;
    let answer = answer.ok_or_else(|| format!("an answer of broker {broker}"))?;
    for topic in answer.topics {
        for partition in topic.partitions {
            let (replicas, in_sync) = (&partition.replica_nodes, &partition.isr_nodes);
            let is_whole = replicas.iter().all(|replica| in_sync.contains(replica));
            if !is_whole || partition.leader_id < 0 {
                let (name, index) = (topic.name.unwrap_or_default(), partition.partition_index);
                let leader = partition.leader_id;
                return Err(format!(
                    "{name} {index}: {replicas:?} led by {leader}, in sync {in_sync:?}"
                ));
            }
        }
    }
    Ok(())
}

/// Writes a record to every partition; their offsets.
async fn write_everywhere(client: &Client, finale: &Finale) -> Positions {
    let mut last = Positions::default();
    let topics = client.topics.borrow().clone();
    for topic in topics {
        for index in 0..topic.leaders.len() {
            loop {
                let id = (topic.id, i32::try_from(index).unwrap());
                let leader = {
                    let known = client.topics.borrow();
                    let known = known.iter().find(|it| it.id == topic.id);
                    known.and_then(|topic| topic.leaders[index])
                };
                let value = client.next_values(1);
                if let Some(leader) = leader {
                    let records = batch(BatchOptions::default(), &value);
                    let to = (id, topic.name.as_str(), leader);
                    let answer = client.produce(to, Acks::All, records).await;
                    let written = answer.filter(|it| it.error_code == ErrorCode::None.code());
                    if let Some(written) = written {
                        client
                            .site
                            .around
                            .truth
                            .acknowledged(id, written.base_offset, value[0]);
                        last.insert(id, written.base_offset);
                        break;
                    }
                }
                finale.note(format!("a record written to {} {index}", topic.name));
                client.pause((100, 200)).await;
                client.refresh().await;
            }
        }
    }
    last
}
