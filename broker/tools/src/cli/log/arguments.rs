//! Command-line arguments of `millrace log`. Pure.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};

#[derive(Debug, Subcommand)]
pub(crate) enum LogCommand {
    /// Print the contents of log files, a journal or a partition directory
    Dump(DumpArguments),
    /// Verify the checksums and files of a data directory or of selected partitions
    #[command(
        after_help = "Exit codes: 0 no corruption, 1 could not verify, 2 invalid usage, 3 corruption found."
    )]
    Verify(VerifyArguments),
    /// Repair corrupt partitions so that they can be served again; reports the data loss first
    #[command(
        after_help = "Without --execute nothing is changed. Replaced files are kept in \
                            DIR/repaired.\nA replica that loses records is marked as incomplete: in a cluster \
                            the broker replicates it again from a healthy one.\nExit codes: 0 nothing to do or done, 1 failed, 2 invalid usage, \
                            3 repairs are needed (without --execute)."
    )]
    Repair(RepairArguments),
}

#[derive(Args, Clone, Debug)]
pub(crate) struct DumpArguments {
    /// Segments, indexes, snapshots, journals, or directories of partitions
    #[arg(value_name = "FILE", required = true)]
    pub(crate) paths: Vec<PathBuf>,
    /// Print every record, not only batches
    #[arg(long)]
    pub(crate) deep: bool,
    /// Print the keys, values and headers of records
    #[arg(long)]
    pub(crate) print_data: bool,
    /// First offset to print
    #[arg(long, value_name = "OFFSET", default_value_t = 0)]
    pub(crate) from_offset: i64,
    /// Offset to stop at (exclusive)
    #[arg(long, value_name = "OFFSET", default_value_t = i64::MAX, hide_default_value = true)]
    pub(crate) to_offset: i64,
    /// Decoder for keys and values
    #[arg(long, value_name = "WHAT", value_enum, default_value_t = Decoder::Auto)]
    pub(crate) decode: Decoder,
    /// Print one JSON object per line
    #[arg(long)]
    pub(crate) json: bool,
}

/// How the records of a log are decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Decoder {
    /// Choose by the name of the partition directory
    Auto,
    /// Text, or hexadecimal digits
    Raw,
    /// Records of `__consumer_offsets`
    Offsets,
    /// Records of `__transaction_state`
    Transactions,
    /// Records of `__share_group_state`
    Shares,
    /// Records of the metadata log
    Metadata,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct VerifyArguments {
    /// Data directory, or directory of a partition
    #[arg(value_name = "DIR")]
    pub(crate) dir: PathBuf,
    /// Only this partition, such as `topic-0`; may be repeated
    #[arg(long, value_name = "NAME")]
    pub(crate) partition: Vec<String>,
    /// Print one JSON object per line
    #[arg(long)]
    pub(crate) json: bool,
    /// Do not print progress on standard error
    #[arg(long)]
    pub(crate) quiet: bool,
}

#[derive(Args, Clone, Debug)]
pub(crate) struct RepairArguments {
    #[command(flatten)]
    pub(crate) what: VerifyArguments,
    /// Perform the repair; the default is a dry run
    #[arg(long)]
    pub(crate) execute: bool,
    /// Log start offset, for a partition whose `partition.offsets` is corrupt or whose directory is
    /// missing
    #[arg(long, value_name = "OFFSET", requires = "partition")]
    pub(crate) log_start_offset: Option<i64>,
    /// Topic id, for a partition whose `partition.metadata` is corrupt
    #[arg(long, value_name = "ID", requires = "partition")]
    pub(crate) topic_id: Option<String>,
}
