//! An operator who changes the cluster's settings during the faults. The last change stays, so the cluster must recover with it.

use std::rc::Rc;

use config::maintenance::MAINTENANCE_BROKERS;
use protocol::error_code::ErrorCode;
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use protocol::messages::{AlterClientQuotasRequest, IncrementalAlterConfigsRequest};

use super::Client;
use crate::simulation::world::MachineId;

const BROKER_RESOURCE: i8 = 4;
const PAUSE_MS: (u64, u64) = (500, 3_000);

/// Sets the default quotas of all client ids.
pub(crate) async fn change_quotas(client: Rc<Client>) {
    while !client.context.is_over.get() {
        let ops = ["producer_byte_rate", "consumer_byte_rate"].map(|key| OpData {
            key: key.to_owned(),
            value: client.random.borrow_mut().choose(&[2_000.0, 5_000.0]),
            remove: false,
        });
        let entity = vec![EntityData {
            entity_type: "client-id".to_owned(),
            entity_name: None,
        }];
        let request = AlterClientQuotasRequest {
            entries: vec![EntryData {
                entity,
                ops: ops.into(),
            }],
            validate_only: false,
        };
        let response = client.call(client.any_broker(), &request).await;
        if response.is_some_and(|response| response.entries[0].error_code == ErrorCode::None.code())
        {
            client.context.env.world.coverage.count("quotas changed");
        }
        client.pause(PAUSE_MS).await;
    }
}

/// Puts any of the brokers into maintenance, and ends that of the others.
pub(crate) async fn change_maintenance(client: Rc<Client>) {
    while !client.context.is_over.get() {
        let chosen = client
            .context
            .brokers
            .iter()
            .filter(|_| client.random.borrow_mut().chance(350));
        set_maintenance(&client, &Vec::from_iter(chosen.copied())).await;
        client.pause(PAUSE_MS).await;
    }
}

pub(crate) async fn set_maintenance(client: &Client, brokers: &[MachineId]) {
    let config = AlterableConfig {
        name: MAINTENANCE_BROKERS.to_owned(),
        value: Some(Vec::from_iter(brokers.iter().map(ToString::to_string)).join(",")),
        ..Default::default()
    };
    let resource = AlterConfigsResource {
        resource_type: BROKER_RESOURCE,
        resource_name: String::new(),
        configs: vec![config],
    };
    let request = IncrementalAlterConfigsRequest {
        resources: vec![resource],
        validate_only: false,
    };
    client.call(client.any_broker(), &request).await;
}
