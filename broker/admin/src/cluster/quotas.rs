//! Reads and changes the client quotas of one entity. Shell.

use anyhow::Result;
use protocol::messages::alter_client_quotas_request::{EntityData, EntryData};
use protocol::messages::{
    AlterClientQuotasRequest, ComponentData, OpData, describe_client_quotas_response,
};

use crate::cluster::error::check_with_message;
use crate::cluster::{ANY, Cluster};

/// The match types of `DescribeClientQuotas`.
pub const MATCH_EXACT: i8 = 0;
pub const MATCH_DEFAULT: i8 = 1;
pub const MATCH_ANY_NAME: i8 = 2;

impl Cluster {
    /// A part of the entity without a name is the default of its type.
    pub fn quotas_of(
        &mut self,
        entity: Vec<EntityData>,
    ) -> Result<Vec<describe_client_quotas_response::EntryData>> {
        let components = entity.into_iter().map(|part| ComponentData {
            entity_type: part.entity_type,
            match_type: if part.entity_name.is_some() {
                MATCH_EXACT
            } else {
                MATCH_DEFAULT
            },
            r#match: part.entity_name,
        });
        self.quotas(components.collect())
    }

    pub fn alter_quotas(&mut self, entity: Vec<EntityData>, ops: Vec<OpData>) -> Result<()> {
        let request = AlterClientQuotasRequest {
            entries: vec![EntryData { entity, ops }],
            validate_only: false,
        };
        let mut results = self.call(ANY, &request)?.entries.into_iter();
        results.try_for_each(|result| check_with_message(result.error_code, result.error_message))
    }
}
