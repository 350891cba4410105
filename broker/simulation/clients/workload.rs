//! Starts the clients that a plan asks for.

use std::rc::Rc;

use super::consumer::Isolation;
use super::producer::Acks;
use super::{
    Client, Site, admin, burst, consumer, group, idempotent, producer, table,
    transactional_producer, transform,
};
use crate::simulation::plan::{Plan, TABLE};

/// Creates the topics, starts the other clients, and moves replicas.
pub(crate) async fn run(site: Rc<Site>, plan: Plan) {
    let admin = Client::new(&site, "admin");
    site.spawn("admin", async move {
        for topic in &plan.topics {
            admin.create_topic(topic).await;
        }
        start_basic(&admin.site, &plan);
        start_optional(&admin.site, &plan);
        admin::move_replicas(&admin, plan.moves).await;
    });
}

fn start<F>(site: &Rc<Site>, name: &str, work: impl FnOnce(Rc<Client>) -> F)
where
    F: Future<Output = ()> + 'static,
{
    site.spawn(name, work(Client::new(site, name)));
}

fn start_basic(site: &Rc<Site>, plan: &Plan) {
    for number in 0..plan.producers {
        let name = &format!("producer-{number}");
        match number {
            0 => start(site, name, |client| producer::run(client, Acks::All)),
            1 => start(site, name, idempotent::run),
            _ => start(site, name, |client| producer::run(client, Acks::Leader)),
        }
    }
    for number in 0..plan.consumers {
        let isolation = match number {
            0 => Isolation::Uncommitted,
            _ => Isolation::Committed,
        };
        let name = &format!("consumer-{number}");
        start(site, name, |client| consumer::run(client, isolation));
    }
    for (group, is_newer) in plan.transforms.iter().enumerate() {
        let name = &format!("transform-{group}");
        start(site, name, |client| {
            transform::run(client, group, *is_newer)
        });
    }
}

fn start_optional(site: &Rc<Site>, plan: &Plan) {
    let (workload, first_topic) = (&plan.workload, &plan.topics[0].name);
    if workload.has_bursts {
        start(site, "burst", burst::run);
    }
    if workload.deletes_records {
        let topic = first_topic.clone();
        start(site, "deleter", |client| {
            admin::delete_records(client, topic)
        });
    }
    if plan.tuning.directories > 1 {
        start(site, "mover", admin::move_between_directories);
    }
    if plan.topics.iter().any(|topic| topic.name == TABLE) {
        start(site, "table", table::run);
    }
    for number in 0..workload.group_members {
        let (name, topic) = (&format!("member-{number}"), first_topic.clone());
        start(site, name, |client| group::run(client, topic));
    }
    for (number, is_newer) in workload.transactional.iter().enumerate() {
        let name = &format!("transactional-{number}");
        start(site, name, |client| {
            transactional_producer::run(client, *is_newer)
        });
    }
}
