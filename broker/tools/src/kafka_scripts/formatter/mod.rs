//! Kafka's message formatters, which the console consumers choose with `--formatter`. Shell.

mod default;
mod deserializer;
mod internal_topics;
mod mirror_maker;

use std::path::{Path, PathBuf};

use admin::records::reader::Consumed;
use anyhow::{Context as _, Result, bail};
use clap::Args;
use config::client_properties::{Properties, read_properties};

use self::default::DefaultFormatter;
use self::internal_topics::InternalRecords;
use self::mirror_maker::MirrorRecords;
use super::dump_log::decoders::remote_log_metadata;
use crate::text::pair;

pub(super) use self::deserializer::java_float;

const REMOTE_LOG_METADATA: &str = "org.apache.kafka.server.log.remote.metadata.storage.serialization.RemoteLogMetadataSerde$RemoteLogMetadataFormatter";

#[derive(Args, Debug)]
pub(super) struct FormatterOptions {
    /// One of Kafka's formatter classes
    #[arg(long, value_name = "CLASS")]
    formatter: Option<String>,
    /// How records are printed, for example print.key=true; may be repeated
    #[arg(long, visible_alias = "property", value_name = "NAME=VALUE", value_parser = pair)]
    formatter_property: Vec<(String, String)>,
    /// A properties file with values for --formatter-property
    #[arg(long, value_name = "FILE")]
    formatter_config: Option<PathBuf>,
    /// One of Kafka's deserializer classes
    #[arg(long, value_name = "CLASS")]
    key_deserializer: Option<String>,
    /// One of Kafka's deserializer classes
    #[arg(long, value_name = "CLASS")]
    value_deserializer: Option<String>,
}

#[derive(Debug)]
pub(super) enum Formatter {
    Default(Box<DefaultFormatter>),
    NoOp,
    Internal(InternalRecords),
    Mirror(MirrorRecords),
    RemoteLogMetadata,
}

/// The properties of a reader or a formatter.
#[derive(Debug)]
pub(super) struct FormatProperties(pub(super) Properties);

impl FormatProperties {
    /// `given` takes precedence over the file.
    pub(super) fn new(file: Option<&Path>, given: Vec<(String, String)>) -> Result<Self> {
        let mut all = file.map(read_properties).transpose()?.unwrap_or_default();
        all.extend(given);
        Ok(Self(all))
    }

    pub(super) fn text<'a>(&'a self, name: &str, default: &'a str) -> &'a str {
        self.0.get(name).map_or(default, String::as_str)
    }

    pub(super) fn is_enabled(&self, name: &str) -> bool {
        self.text(name, "").trim().eq_ignore_ascii_case("true")
    }
}

impl FormatterOptions {
    /// Refuses a formatter or a deserializer that is not built in.
    pub(super) fn build(&self) -> Result<Formatter> {
        let deserializers = [
            ("key.deserializer", &self.key_deserializer),
            ("value.deserializer", &self.value_deserializer),
        ];
        let named = deserializers.into_iter().filter_map(|(name, class)| {
            let class = class.clone().filter(|class| !class.is_empty())?;
            Some((name.to_owned(), class))
        });
        let given = named.chain(self.formatter_property.iter().cloned());
        let properties = FormatProperties::new(self.formatter_config.as_deref(), given.collect())?;
        let class = self.formatter.as_deref();
        let Some(class) = class else {
            return Ok(Formatter::Default(
                DefaultFormatter::new(properties)?.into(),
            ));
        };
        let name = class
            .strip_prefix("org.apache.kafka.tools.consumer.")
            .or_else(|| class.strip_prefix("kafka.tools.")) // until Kafka 3.9
            .or_else(|| class.strip_prefix("org.apache.kafka.connect.mirror.formatters."));
        Ok(match name.unwrap_or_default() {
            "DefaultMessageFormatter" | "LoggingMessageFormatter" => {
                Formatter::Default(DefaultFormatter::new(properties)?.into())
            }
            "NoOpMessageFormatter" => Formatter::NoOp,
            "OffsetsMessageFormatter" => Formatter::Internal(InternalRecords::Offsets),
            "GroupMetadataMessageFormatter" => Formatter::Internal(InternalRecords::ClassicGroups),
            "ShareGroupMessageFormatter" => Formatter::Internal(InternalRecords::ShareGroups),
            "TransactionLogMessageFormatter" => Formatter::Internal(InternalRecords::Transactions),
            "group.share.ShareGroupStateMessageFormatter" => {
                Formatter::Internal(InternalRecords::ShareStates)
            }
            "CheckpointFormatter" => Formatter::Mirror(MirrorRecords::Checkpoints),
            "HeartbeatFormatter" => Formatter::Mirror(MirrorRecords::Heartbeats),
            "OffsetSyncFormatter" => Formatter::Mirror(MirrorRecords::OffsetSyncs),
            _ if class == REMOTE_LOG_METADATA => Formatter::RemoteLogMetadata,
            _ => bail!("the formatter {class} needs a JVM class; use Apache Kafka's own script"),
        })
    }
}

impl Formatter {
    /// The bytes to print for a record. Only a share consumer has a `delivery_count`.
    pub(super) fn format(
        &self,
        consumed: &Consumed<'_>,
        delivery_count: Option<i16>,
    ) -> Result<Vec<u8>> {
        let (key, value) = (consumed.record.key, consumed.record.value);
        let formatted = match self {
            Self::Default(formatter) => formatter.line(consumed, delivery_count),
            Self::NoOp => Ok(Vec::new()),
            Self::Internal(records) => records.json(key, value).map(String::into_bytes),
            Self::Mirror(records) => records.line(key, value).map(String::into_bytes),
            Self::RemoteLogMetadata => remote_log_metadata(value.unwrap_or_default()).map(|text| {
                let (index, offset) = (consumed.topic_partition.1, consumed.offset);
                format!("partition: {index}, offset: {offset}, value: {text}\n").into_bytes()
            }),
        };
        formatted.with_context(|| {
            let (topic, index) = consumed.topic_partition;
            format!(
                "cannot format offset {} of {topic}-{index}",
                consumed.offset
            )
        })
    }
}
