//! Command-line arguments of `millrace check` and `millrace tune`. Pure.

use std::path::PathBuf;

use clap::{Args, value_parser};

#[derive(Args, Debug)]
pub(crate) struct HostArguments {
    /// Data directory, or the directory in which it will be created
    #[arg(long, value_name = "DIR", default_value = ".")]
    pub(super) data: PathBuf,
    /// Print one JSON object per line
    #[arg(long)]
    pub(super) json: bool,
}

#[derive(Args, Debug)]
pub(crate) struct CheckArguments {
    #[command(flatten)]
    pub(super) host: HostArguments,
    /// Instead, measure the disk of --data in a temporary file, and estimate a broker's throughput on it
    #[arg(long)]
    pub(super) disk: bool,
    /// Size of the temporary file
    #[arg(long, value_name = "MIB", default_value_t = 1024, requires = "disk", value_parser = value_parser!(u32).range(8..))]
    pub(super) file_mib: u32,
    /// Duration of each of the five measurements
    #[arg(long, value_name = "SECONDS", default_value_t = 3, requires = "disk", value_parser = crate::text::seconds_up_to_an_hour::<u16>)]
    pub(super) seconds: u16,
}

#[derive(Args, Debug)]
pub(crate) struct TuneArguments {
    #[command(flatten)]
    pub(super) host: HostArguments,
    /// Apply the settings; needs root, and lasts until the next reboot
    #[arg(long)]
    pub(super) apply: bool,
    /// Write files into /etc that apply the settings at every boot; needs root
    #[arg(long)]
    pub(super) persist: bool,
    /// Write those files below this directory instead of /, for a review or an image
    #[arg(
        long,
        value_name = "DIR",
        requires = "persist",
        conflicts_with = "apply"
    )]
    pub(super) root: Option<PathBuf>,
}
