//! `millrace user`. Shell.

use admin::cluster::Cluster;
use admin::cluster::denial::Access;
use admin::text::join;
use admin::views::Table;
use anyhow::{Result, ensure};
use clap::Subcommand;
use sasl::Mechanism;
use sasl::scram::{self, Scram};
use serde_json::json;

use crate::client_commands::Action;
use crate::client_commands::password::PasswordSource;
use crate::client_commands::report::Output;

#[derive(Debug, Subcommand)]
pub(crate) enum UserAction {
    /// List the users and their SCRAM mechanisms
    List,
    /// Create a user, or change a user's password
    Set {
        name: String,
        /// SCRAM-SHA-256 or SCRAM-SHA-512; may be repeated [default: those that the user has, or SCRAM-SHA-512]
        #[arg(short, long, value_parser = parse_scram)]
        mechanism: Vec<Scram>,
        /// Iteration count of the password's hash [default: the user's, or 4096]
        #[arg(long, value_name = "N")]
        iterations: Option<i32>,
        #[command(flatten)]
        password: PasswordSource,
    },
    /// Delete a user's credentials and delegation tokens; its ACLs and quotas remain
    Delete {
        name: String,
        /// Delete only the credential of this mechanism
        #[arg(short, long, value_parser = parse_scram)]
        mechanism: Option<Scram>,
    },
}

impl Action for UserAction {
    fn needs(&self) -> Vec<Access> {
        match self {
            Self::List => vec![Access::cluster("Describe")],
            Self::Set { .. } | Self::Delete { .. } => vec![Access::cluster("Alter")],
        }
    }

    fn run(self, cluster: &mut Cluster, output: &mut Output) -> Result<()> {
        match self {
            Self::List => {
                let users = cluster.scram_users(None)?;
                let rows = users.iter().flat_map(|(user, credentials)| {
                    let credentials = credentials.iter();
                    credentials
                        .map(move |(scram, iterations)| json!([user, name_of(*scram), iterations]))
                });
                output.table(&Table::new(&["user", "mechanism", "iterations"], rows))
            }
            Self::Set {
                name,
                mut mechanism,
                iterations,
                password,
            } => {
                let existing = credentials(cluster, &name)?;
                if mechanism.is_empty() {
                    // Otherwise the old password would stay valid with the other mechanism.
                    mechanism.extend(existing.iter().map(|(scram, _)| *scram));
                }
                if mechanism.is_empty() {
                    mechanism.push(Scram::Sha512);
                }
                let password = password.read(&name)?;
                for scram in &mechanism {
                    let former = existing
                        .iter()
                        .find(|(own, _)| own == scram)
                        .map(|(_, count)| *count);
                    let iterations = iterations.or(former).unwrap_or(*scram::ITERATIONS.start());
                    cluster.set_scram_credential(&name, *scram, &password, iterations)?;
                }
                let verb = if existing.is_empty() {
                    "Created"
                } else {
                    "Changed the password of"
                };
                let mechanisms = join(mechanism.into_iter().map(name_of), " and ");
                output.confirm(&format!("{verb} user {name} for {mechanisms}."))
            }
            Self::Delete { name, mechanism } => {
                let existing = credentials(cluster, &name)?
                    .into_iter()
                    .map(|(scram, _)| scram);
                let deleted: Vec<_> = existing
                    .filter(|scram| mechanism.is_none_or(|only| only == *scram))
                    .collect();
                ensure!(
                    !deleted.is_empty(),
                    "there is no {} user {name:?}",
                    mechanism.map_or("SCRAM", name_of)
                );
                for scram in &deleted {
                    cluster.delete_scram_credential(&name, *scram)?;
                }
                let mechanisms = join(deleted.into_iter().map(name_of), " and ");
                output.confirm(&format!("Deleted user {name} for {mechanisms}."))
            }
        }
    }
}

fn credentials(cluster: &mut Cluster, user: &str) -> Result<Vec<(Scram, i32)>> {
    Ok(cluster
        .scram_users(Some(user))?
        .remove(user)
        .unwrap_or_default())
}

fn name_of(scram: Scram) -> &'static str {
    Mechanism::Scram(scram).name()
}

fn parse_scram(text: &str) -> Result<Scram, &'static str> {
    match Mechanism::named(&text.to_ascii_uppercase()) {
        Some(Mechanism::Scram(scram)) => Ok(scram),
        Some(_) | None => Err("expected SCRAM-SHA-256 or SCRAM-SHA-512"),
    }
}
