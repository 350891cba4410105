//! Kafka's `DefaultMessageFormatter`. Pure.

use admin::records::reader::Consumed;
use anyhow::{Context as _, Result};

use super::FormatProperties;
use super::deserializer::Deserializer;

#[derive(Debug)]
pub(in crate::kafka_scripts) struct DefaultFormatter {
    properties: FormatProperties,
    key: Deserializer,
    value: Deserializer,
    headers: Deserializer,
}

impl DefaultFormatter {
    pub(super) fn new(mut properties: FormatProperties) -> Result<Self> {
        let prints_value = properties.0.entry("print.value".to_owned());
        prints_value.or_insert_with(|| "true".to_owned());
        let deserializer = |name: &str| {
            let class = properties.0.get(name);
            class.map_or(Ok(Deserializer::Raw), |class| class.parse())
        };
        Ok(Self {
            key: deserializer("key.deserializer")?,
            value: deserializer("value.deserializer")?,
            headers: deserializer("headers.deserializer")?,
            properties,
        })
    }

    pub(super) fn line(
        &self,
        consumed: &Consumed<'_>,
        delivery_count: Option<i16>,
    ) -> Result<Vec<u8>> {
        let prints = |name| self.properties.is_enabled(name);
        let mut parts: Vec<Vec<u8>> = Vec::new();
        if prints("print.timestamp") {
            let kind = consumed.batch.timestamp_type();
            parts.push(format!("{kind:?}:{}", consumed.timestamp).into());
        }
        if prints("print.partition") {
            parts.push(format!("Partition:{}", consumed.topic_partition.1).into());
        }
        if prints("print.offset") {
            parts.push(format!("Offset:{}", consumed.offset).into());
        }
        if prints("print.delivery") {
            let count = delivery_count.map(|count| count.to_string());
            parts.push(format!("Delivery:{}", count.as_deref().unwrap_or("NOT_PRESENT")).into());
        }
        if prints("print.epoch") {
            parts.push(format!("Epoch:{}", consumed.batch.partition_leader_epoch).into());
        }
        if prints("print.headers") {
            parts.push(self.headers(consumed).context("a header")?);
        }
        if prints("print.key") {
            parts.push(
                self.text(self.key, consumed.record.key)
                    .context("the key")?,
            );
        }
        if prints("print.value") {
            let value = self.text(self.value, consumed.record.value);
            parts.push(value.context("the value")?);
        }
        let mut line = parts.join(self.properties.text("key.separator", "\t").as_bytes());
        if !parts.is_empty() {
            line.extend(self.properties.text("line.separator", "\n").bytes());
        }
        Ok(line)
    }

    fn headers(&self, consumed: &Consumed<'_>) -> Result<Vec<u8>> {
        if consumed.record.headers.is_empty() {
            return Ok("NO_HEADERS".into());
        }
        let mut all = Vec::new();
        let separator = self.properties.text("headers.separator", ",");
        for header in consumed.record.headers {
            if !all.is_empty() {
                all.extend_from_slice(separator.as_bytes());
            }
            all.extend_from_slice(header.key);
            all.push(b':');
            all.append(&mut self.text(self.headers, header.value)?);
        }
        Ok(all)
    }

    fn text(&self, deserializer: Deserializer, bytes: Option<&[u8]>) -> Result<Vec<u8>> {
        match bytes {
            Some(bytes) => deserializer.text(bytes),
            None => Ok(self.properties.text("null.literal", "null").into()),
        }
    }
}
