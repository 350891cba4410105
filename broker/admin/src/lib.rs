//! A blocking client of any Kafka cluster, for the command line, the console and automatic balancing. `cluster` sends the
//! requests, `records` produces and fetches, `views` turns responses into tables, and `broker_status` is what a Millrace
//! broker reports about itself. It parses no command line and prints nothing.
#![expect(
    clippy::missing_errors_doc,
    reason = "each call fails in the same two ways: the cluster is unreachable, or returns an error"
)]

pub mod broker_status;
pub mod cluster;
pub mod consumers;
pub mod group_report;
pub mod group_views;
pub mod lag;
pub mod package;
pub mod partial;
pub mod records;
pub mod sizes;
pub mod text;
pub mod topic_summary;
pub mod views;
