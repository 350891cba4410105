//! The records of the coordinators' topics, as the JSON of Kafka's formatters. Pure.

use anyhow::Result;

use crate::kafka_scripts::dump_log::decoders::CoordinatorRecord;
use crate::kafka_scripts::dump_log::schemas::{GROUPS, SHARE_STATES, TRANSACTIONS};

/// The records that a formatter prints. It skips the others of its topic.
#[derive(Debug, Clone, Copy)]
pub(in crate::kafka_scripts) enum InternalRecords {
    Offsets,
    ClassicGroups,
    ShareGroups,
    ShareStates,
    Transactions,
}

impl InternalRecords {
    /// Empty for a record that is skipped. As in Kafka, no line break follows the object.
    pub(super) fn json(self, key: Option<&[u8]>, value: Option<&[u8]>) -> Result<String> {
        let (schemas, type_ids) = match self {
            Self::Offsets => (&GROUPS, 0..=1),
            Self::ClassicGroups => (&GROUPS, 2..=2),
            Self::ShareGroups => (&GROUPS, 10..=15),
            Self::ShareStates => (&SHARE_STATES, 0..=i16::MAX),
            Self::Transactions => (&TRANSACTIONS, 0..=i16::MAX),
        };
        let Some(key) = key else {
            return Ok(String::new());
        };
        let id = CoordinatorRecord::type_id(key)?;
        if !type_ids.contains(&id) {
            return Ok(String::new());
        }
        let Some(CoordinatorRecord { key, value }) =
            CoordinatorRecord::decode(schemas, key, value)?
        else {
            return Ok(String::new());
        };
        let value = match value {
            Some((version, data)) => format!(r#"{{"version":{version},"data":{data}}}"#),
            None => "null".to_owned(),
        };
        Ok(format!(
            r#"{{"key":{{"type":{id},"data":{key}}},"value":{value}}}"#
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_formatter_prints_only_its_own_record_types() {
        let key = [0, 2, 0, 1, b'g'];
        let json = |records: InternalRecords| records.json(Some(&key), None).unwrap();
        assert_eq!(
            json(InternalRecords::ClassicGroups),
            r#"{"key":{"type":2,"data":{"group":"g"}},"value":null}"#
        );
        assert_eq!(json(InternalRecords::Offsets), "");
    }
}
