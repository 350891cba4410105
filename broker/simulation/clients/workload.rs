//! Starts the clients of a plan.

use std::rc::Rc;

use super::consumer::Isolation;
use super::producer::Acks;
use super::{
    Client, ClientContext, admin, burst, consumer, group, idempotent, operator, producer, table,
    transactional_producer, transform,
};
use crate::simulation::plan::{EXPIRING, Plan, Setting, TABLE, is_lossy};

/// Creates the topics, starts the other clients, and moves replicas.
pub(crate) async fn run(context: Rc<ClientContext>, plan: Plan) {
    let admin = Client::new(&context, "admin");
    context.spawn("admin", async move {
        for topic in &plan.topics {
            admin.create_topic(topic).await;
        }
        start_basic(&admin.context, &plan);
        start_optional(&admin.context, &plan);
        admin::move_replicas(&admin, plan.moves).await;
    });
}

fn start<F>(context: &Rc<ClientContext>, name: &str, work: impl FnOnce(Rc<Client>) -> F)
where
    F: Future<Output = ()> + 'static,
{
    context.spawn(name, work(Client::new(context, name)));
}

fn start_basic(context: &Rc<ClientContext>, plan: &Plan) {
    for number in 0..plan.producers {
        let name = &format!("producer-{number}");
        match number {
            0 => start(context, name, |client| producer::run(client, Acks::All)),
            1 => start(context, name, |client| producer::run(client, Acks::Leader)),
            _ => start(context, name, |client| {
                idempotent::run(client, plan.workload.first_sequence)
            }),
        }
    }
    for number in 0..plan.consumers {
        let isolation = match number {
            0 => Isolation::Uncommitted,
            _ => Isolation::Committed,
        };
        let name = &format!("consumer-{number}");
        start(context, name, |client| consumer::run(client, isolation));
    }
    for (group, uses_v2) in plan.transforms.iter().enumerate() {
        let name = &format!("transform-{group}");
        start(context, name, |client| {
            transform::run(client, group, *uses_v2)
        });
    }
}

fn start_optional(context: &Rc<ClientContext>, plan: &Plan) {
    let (workload, first_topic) = (&plan.workload, &plan.topics[0].name);
    if workload.has_bursts {
        start(context, "burst", burst::run);
    }
    if workload.deletes_records {
        let topic = first_topic.clone();
        start(context, "deleter", |client| {
            admin::delete_records(client, topic)
        });
    }
    for setting in &workload.changed_settings {
        match setting {
            Setting::Quotas => start(context, "quotas", operator::change_quotas),
            Setting::Maintenance => start(context, "maintenance", operator::change_maintenance),
        }
    }
    for name in plan.topics.iter().map(|topic| &topic.name) {
        if is_lossy(name) || name == EXPIRING {
            start(context, name, |client| {
                producer::write_steadily(client, name.clone(), |client| {
                    client.context.is_over.get()
                })
            });
        }
    }
    if workload.moves_between_directories {
        start(context, "mover", admin::move_between_directories);
    }
    if plan.topics.iter().any(|topic| topic.name == TABLE) {
        start(context, "table", table::run);
    }
    if let Some((_, corruption)) = &plan.corruption {
        let topic = corruption.topic.clone();
        start(context, "filler", |client| {
            producer::fill_segments(client, topic)
        });
    }
    for (number, config) in workload.replica_consumers.iter().enumerate() {
        let name = &format!("replica-consumer-{number}");
        start(context, name, |client| {
            consumer::run_on_replicas(client, *config)
        });
    }
    for number in 0..workload.group_members {
        let (name, topic) = (&format!("member-{number}"), first_topic.clone());
        start(context, name, |client| group::run(client, topic));
    }
    for (number, uses_v2) in workload.transactional.iter().enumerate() {
        let name = &transactional_producer::name(number);
        start(context, name, |client| {
            transactional_producer::run(client, *uses_v2)
        });
    }
}
