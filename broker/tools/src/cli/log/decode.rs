//! Renders record keys and values as text, and decodes the records of internal topics. Pure.

use std::path::Path;

use bytes::Bytes;
use coordinator::group::record::GroupRecord;
use coordinator::machine::Machine as _;
use coordinator::share::states::ShareStates;
use coordinator::txn::record::TransactionRecord;
use metadata::records::MetadataRecord;

use super::arguments::Decoder;
use crate::kafka_scripts::dump_log::decoders::is_sensitive_config;

impl Decoder {
    /// Resolves `Auto` from the name of the partition directory.
    pub(super) fn for_file(self, path: &Path) -> Self {
        if self != Self::Auto {
            return self;
        }
        let dir = path.parent().and_then(Path::file_name).unwrap_or_default();
        let name = dir.to_string_lossy();
        match name.rsplit_once('-') {
            Some(("__consumer_offsets", _)) => Self::Offsets,
            Some(("__transaction_state", _)) => Self::Transactions,
            Some(("__share_group_state", _)) => Self::Shares,
            Some(("__cluster_metadata", _)) => Self::Metadata,
            Some(_) | None => Self::Raw,
        }
    }

    /// Describes a record, or returns `None` if this decoder does not know its type.
    pub(super) fn record(self, key: Option<&[u8]>, value: Option<&[u8]>) -> Option<String> {
        let key = Bytes::copy_from_slice(key.unwrap_or_default());
        let value = value.map(Bytes::copy_from_slice);
        match self {
            Self::Auto | Self::Raw => None,
            Self::Offsets => describe(GroupRecord::decode(&key, value.as_ref())),
            Self::Transactions => describe(TransactionRecord::decode(&key, value.as_ref())),
            Self::Shares => describe(ShareStates::decode(&key, value.as_ref())),
            Self::Metadata => {
                describe(MetadataRecord::decode(value?).map(|record| Some(without_secrets(record))))
            }
        }
    }
}

/// Hides SCRAM credentials and sensitive configs.
fn without_secrets(mut record: MetadataRecord) -> MetadataRecord {
    const HIDDEN: &str = "[hidden]";
    if let MetadataRecord::UserScramCredential(user) = &mut record {
        (user.salt, user.stored_key, user.server_key) =
            (HIDDEN.into(), HIDDEN.into(), HIDDEN.into());
    } else if let MetadataRecord::Config(config) = &mut record
        && let Some(value) = &mut config.value
        && is_sensitive_config(config.resource_type, &config.name)
    {
        HIDDEN.clone_into(value);
    }
    record
}

fn describe<T: std::fmt::Debug, E: std::fmt::Display>(
    decoded: Result<Option<T>, E>,
) -> Option<String> {
    match decoded {
        Ok(record) => record.map(|record| format!("{record:?}")),
        Err(error) => Some(format!("not readable: {error}")),
    }
}

/// Returns the bytes as text if they are printable on one line, and in hexadecimal otherwise.
pub(super) fn readable(bytes: &[u8]) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.chars().any(char::is_control) => text.to_owned(),
        Ok(_) | Err(_) => hex(bytes),
    }
}

fn hex(bytes: &[u8]) -> String {
    use std::fmt::Write as _;
    let mut text = String::from("0x");
    for byte in bytes {
        // writing to a String cannot fail
        let _ = write!(text, "{byte:02x}");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_directory_chooses_the_decoder() {
        let auto = |path: &str| Decoder::Auto.for_file(Path::new(path));
        assert_eq!(auto("d/__consumer_offsets-3/0.log"), Decoder::Offsets);
        assert_eq!(auto("d/orders-3/0.log"), Decoder::Raw);
        assert_eq!(
            Decoder::Raw.for_file(Path::new("d/__transaction_state-3/0.log")),
            Decoder::Raw
        );
    }

    /// The text comes from `Debug`, so renaming a variant or a field changes the command's output.
    #[test]
    fn a_group_record_is_shown_with_its_type() {
        let key = [0, 4, 0, 1, b'g'];
        assert_eq!(
            Decoder::Offsets.record(Some(&key), None).as_deref(),
            Some(r#"Consumer { group: "g", record: PartitionsEnd }"#)
        );
    }

    #[test]
    fn unprintable_bytes_are_shown_in_hexadecimal() {
        assert_eq!(readable("caf\u{e9}".as_bytes()), "caf\u{e9}");
        assert_eq!(readable(&[0, 255]), "0x00ff");
        assert_eq!(readable(b"a\nb"), "0x610a62");
    }
}
