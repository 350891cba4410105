//! `kafka-dump-log`. Shell; read-only.

pub(crate) mod decoders;
mod indexes;
mod log_directories;
mod remote_metadata;
mod report;
#[expect(dead_code, reason = "the protocol's code generator uses the rest")]
#[path = "../../../../../protocol/examples/generate/schema.rs"]
mod schema;
pub(super) mod schemas;
mod segment;
pub(super) mod value;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use clap::Args;

use decoders::{Class, Decoder};
use indexes::IndexMode;
use log_directories::LogDirectories;
use report::Report;
use segment::SegmentOptions;

use crate::kafka_scripts::LocalScript;
use crate::output::is_broken_pipe;

const STRING_DECODER: &str = "org.apache.kafka.tools.api.StringDecoder";

#[derive(Args, Debug)]
pub(super) struct DumpLog {
    /// Segments, indexes and snapshots, separated by commas
    #[arg(long, required = true, value_delimiter = ',')]
    files: Vec<PathBuf>,
    /// Print each record with its key and value
    #[arg(long)]
    print_data_log: bool,
    /// Print each record
    #[arg(long)]
    deep_iteration: bool,
    /// Print only the keys and values of records
    #[arg(long)]
    skip_record_metadata: bool,
    /// Compare an index with its segment, without printing it
    #[arg(long)]
    verify_index_only: bool,
    /// Check only the structure of an index
    #[arg(long)]
    index_sanity_check: bool,
    /// Read only this many bytes of each segment
    #[arg(long)]
    max_bytes: Option<u64>,
    /// Has no effect: an index is verified for batches of any size
    #[arg(long = "max-message-size")]
    _max_message_size: Option<i32>,
    /// One of Kafka's decoder classes, for keys
    #[arg(long, num_args = 0..=1, default_missing_value = STRING_DECODER)]
    key_decoder_class: Option<String>,
    /// One of Kafka's decoder classes, for values
    #[arg(long, num_args = 0..=1, default_missing_value = STRING_DECODER)]
    value_decoder_class: Option<String>,
    /// Decode the records as those of `__consumer_offsets`
    #[arg(long)]
    offsets_decoder: bool,
    /// Decode the records as those of `__transaction_state`
    #[arg(long)]
    transaction_log_decoder: bool,
    /// Decode the records as those of `__cluster_metadata`
    #[arg(long)]
    cluster_metadata_decoder: bool,
    /// Decode the records as those of `__remote_log_metadata`
    #[arg(long)]
    remote_log_metadata_decoder: bool,
    /// Decode the records as those of `__share_group_state`
    #[arg(long)]
    share_group_state_decoder: bool,
}

impl LocalScript for DumpLog {
    /// A file that cannot be read does not keep the others from being dumped.
    fn run(self) -> Result<ExitCode> {
        let decoder = self.decoder()?;
        let options = SegmentOptions {
            bytes_max: self.max_bytes,
            prints_records: self.deep_iteration || decoder.is_some(),
            skips_record_metadata: self.skip_record_metadata,
            decoder,
        };
        let mut report = Report::new();
        let mut directories = LogDirectories::default();
        let mut failed = 0;
        for path in &self.files {
            report.line(&format!("Dumping {}", path.display()))?;
            match self.dump(path, &mut directories, options, &mut report) {
                Ok(()) => {}
                Err(error) if is_broken_pipe(&error) => return Err(error),
                Err(error) => {
                    failed += 1;
                    report.error(&format!("Cannot dump {}: {error:#}", path.display()))?;
                }
            }
        }
        report.finish()?;
        let total = self.files.len();
        ensure!(failed == 0, "{failed} of {total} files could not be dumped");
        Ok(ExitCode::SUCCESS)
    }
}

impl DumpLog {
    fn decoder(&self) -> Result<Option<Decoder>> {
        let internal = [
            (self.offsets_decoder, Decoder::Offsets),
            (self.transaction_log_decoder, Decoder::Transactions),
            (self.cluster_metadata_decoder, Decoder::ClusterMetadata),
            (self.remote_log_metadata_decoder, Decoder::RemoteLogMetadata),
            (self.share_group_state_decoder, Decoder::ShareStates),
        ];
        if let Some((_, decoder)) = internal.into_iter().find(|(is_chosen, _)| *is_chosen) {
            return Ok(Some(decoder));
        }
        let key = self.key_decoder_class.as_deref();
        let value = self.value_decoder_class.as_deref();
        if !self.print_data_log && key.is_none() && value.is_none() {
            return Ok(None);
        }
        Ok(Some(Decoder::Classes {
            key: Class::named(key.unwrap_or(STRING_DECODER))?,
            value: Class::named(value.unwrap_or(STRING_DECODER))?,
        }))
    }

    fn dump(
        &self,
        path: &Path,
        directories: &mut LogDirectories,
        options: SegmentOptions,
        report: &mut Report,
    ) -> Result<()> {
        let mode = if self.index_sanity_check {
            IndexMode::SanityCheckOnly
        } else if self.verify_index_only {
            IndexMode::VerifyOnly
        } else {
            IndexMode::Print
        };
        let log = path.with_extension("log");
        match path.extension().and_then(|extension| extension.to_str()) {
            Some("log") => {
                let base = segment::base_offset(path)?;
                report.line(&format!("Log starting offset: {base}"))?;
                segment::dump(path, directories.open(path)?, options, report)
            }
            Some("checkpoint") => {
                report.line(&snapshot_heading(path).context("the name is not OFFSET-EPOCH")?)?;
                segment::dump(path, directories.open(path)?, options, report)
            }
            Some("index") => {
                indexes::dump_offset_index(path, directories.open(&log)?, mode, report)
            }
            Some("timeindex") => {
                indexes::dump_time_index(path, directories.open(&log)?, mode, report)
            }
            Some("txnindex") => indexes::dump_transaction_index(path, report),
            Some("snapshot") => indexes::dump_producer_snapshot(path, report),
            Some(_) | None => {
                Ok(report.error(&format!("Ignoring unknown file {}", path.display()))?)
            }
        }
    }
}

fn snapshot_heading(path: &Path) -> Option<String> {
    let name = path.file_stem()?.to_str()?;
    if name == "bootstrap" {
        return Some("KRaft bootstrap snapshot".to_owned());
    }
    let (offset, epoch) = name.split_once('-')?;
    let offset: i64 = offset.parse().ok()?;
    let epoch: i32 = epoch.parse().ok()?;
    Some(format!("Snapshot end offset: {offset}, epoch: {epoch}"))
}
