//! The rows of the table, one file per area: every setting's name, type, default, range, whether it
//! can be changed at run time, what Millrace does with it, and a sentence of documentation.
//!
//! A row reads: type, name, default, range, update, treatment, documentation. Pure.

pub(crate) mod access;
pub(crate) mod cluster;
pub(crate) mod group;
pub(crate) mod groups;
pub(crate) mod log;
pub(crate) mod millrace;
pub(crate) mod monitoring;
pub(crate) mod server;
pub(crate) mod tiering;
pub(crate) mod tls;
pub(crate) mod topic;

use super::setting::{Range, Treatment};

/// Declares a table of settings, one row each. A default is a string or `null`.
macro_rules! settings {
    ($(#[$meta:meta])* $table:ident: $($kind:ident $name:literal = $default:tt, $range:expr,
        $update:ident, $treatment:expr, $doc:literal;)*) => {
        $(#[$meta])*
        pub(crate) const $table: &[$crate::setting::Setting] = &[$(
            $crate::setting::Setting {
                name: $name,
                kind: $crate::setting::Kind::$kind,
                default: $crate::rows::default_value!($default),
                range: $range,
                update: $crate::setting::Update::$update,
                treatment: $treatment,
                doc: $doc,
            },
        )*];
    };
}
macro_rules! default_value {
    (null) => {
        None
    };
    ($text:literal) => {
        Some($text)
    };
}
use {default_value, settings};

// Short names that keep a row to two lines.
const ANY: Range = Range::Any;
const NOT_EMPTY: Range = Range::NotEmpty;
const MINUS_ONE: Range = Range::AtLeast(-1);
const ZERO: Range = Range::AtLeast(0);
const ONE: Range = Range::AtLeast(1);
const MIB: Range = Range::AtLeast(1 << 20);
const RECORD_BYTES: Range = Range::Between(1, 2_147_483_639);
const HONOURED: Treatment = Treatment::Honoured;
const THREADS: Treatment = Treatment::Ignored(
    "there are no thread pools: one shard per core does all the work (see millrace.shards)",
);
const JVM_PLUGIN: Treatment =
    Treatment::Refused("Java classes cannot be loaded; there is no JVM in this process");
const TIMESTAMP_DIFFERENCE: Treatment = Treatment::Mapped(
    "applies only while metadata.version is below 4.0; set the before.max.ms and after.max.ms limits instead",
);
const CONNECTIONS: Treatment =
    Treatment::Ignored("connections between the nodes of a cluster have limits of their own");

const NO_OFFLOAD: Treatment =
    Treatment::Ignored("assignments are computed on the coordinator's shard");
const NO_WARMUP: Treatment = Treatment::Ignored("the streams assignor uses no warm-up replicas");
const NO_RACK_TAGS: Treatment =
    Treatment::Ignored("the streams assignor does not consider client tags");

const METRICS: Treatment =
    Treatment::Ignored("rates and quantiles are always of the last 30 to 60 seconds");
