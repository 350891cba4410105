//! `kafka-configs`: settings, quotas and SCRAM credentials. Shell.

use std::path::PathBuf;

use admin::cluster::Cluster;
use admin::cluster::configs::{Change, Kind, source_name};
use admin::cluster::quotas::{MATCH_ANY_NAME, MATCH_DEFAULT, MATCH_EXACT};
use admin::text::{join, number};
use anyhow::{Context as _, Result, bail, ensure};
use clap::{ArgGroup, Args};
use config::client_properties::read_properties;
use host::escape::escaped;
use protocol::messages::alter_client_quotas_request::EntityData;
use protocol::messages::{ComponentData, OpData};
use sasl::Mechanism;
use sasl::scram;

use crate::kafka_scripts::Script;
use crate::kafka_scripts::formatter::java_float;
use crate::kafka_scripts::runner::try_all;
use crate::text::pairs;

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("action").required(true)))]
pub(super) struct Configs {
    /// Show the configs that are set on the entities
    #[arg(long, group = "action")]
    describe: bool,
    /// Set or delete configs of an entity
    #[arg(long, group = "action")]
    alter: bool,
    /// With --describe, also show inherited, static and default values
    #[arg(long)]
    all: bool,
    /// Configs to set, as NAME=VALUE entries separated by commas; a list value goes in square brackets
    #[arg(long)]
    add_config: Option<String>,
    /// A properties file with the configs to set
    #[arg(long)]
    add_config_file: Option<PathBuf>,
    /// Names of the configs to delete, separated by commas
    #[arg(long, value_delimiter = ',')]
    delete_config: Vec<String>,
    /// One of topics, brokers, broker-loggers, groups, client-metrics, users, clients and ips; may be repeated
    #[arg(long)]
    entity_type: Vec<String>,
    /// The name for the corresponding --entity-type; without a value, the default entity of that type
    #[arg(long, visible_alias = "entity-default", num_args = 0..=1, default_missing_value = "")]
    entity_name: Vec<String>,
    /// Select this topic
    #[arg(long)]
    topic: Option<String>,
    /// Select the broker with this id
    #[arg(long)]
    broker: Option<String>,
    /// Select the log levels of the broker with this id
    #[arg(long)]
    broker_logger: Option<String>,
    /// Select this group
    #[arg(long)]
    group: Option<String>,
    /// Select this subscription to client metrics
    #[arg(long)]
    client_metrics: Option<String>,
    /// Select this user
    #[arg(long)]
    user: Option<String>,
    /// Select this client id
    #[arg(long)]
    client: Option<String>,
    /// Select this client address
    #[arg(long)]
    ip: Option<String>,
    /// Select the defaults of all brokers
    #[arg(long)]
    broker_defaults: bool,
    /// Select the defaults of all users
    #[arg(long)]
    user_defaults: bool,
    /// Select the defaults of all client ids
    #[arg(long)]
    client_defaults: bool,
    /// Select the defaults of all client addresses
    #[arg(long)]
    ip_defaults: bool,
}

/// An entity type and name. The name is empty for the default entity, and `None` for all entities.
type Entity<'a> = (&'a str, Option<&'a str>);

impl Script for Configs {
    const ACCEPTS_CONTROLLERS: bool = true;

    fn run(self, cluster: &mut Cluster) -> Result<()> {
        let entities = self.entities()?;
        let &(entity_kind, name) = entities.first().context("name an --entity-type")?;
        let kind = match entity_kind {
            "topics" => Some(Kind::Topic),
            "brokers" => Some(Kind::Broker),
            "broker-loggers" => Some(Kind::BrokerLogger),
            "client-metrics" => Some(Kind::ClientMetrics),
            "groups" => Some(Kind::Group),
            _ => None,
        };
        ensure!(
            kind.is_none() || entities.len() == 1,
            "only the entity types users and clients can be combined"
        );
        if self.describe {
            return match kind {
                Some(kind) => self.print_settings(cluster, kind, entities[0]),
                None => print_quotas(cluster, &entities),
            };
        }
        let name = name
            .filter(|_| entities.iter().all(|(_, name)| name.is_some()))
            .context("--alter needs --entity-name or --entity-default")?;
        let mut set = self
            .add_config_file
            .as_deref()
            .map(read_properties)
            .transpose()?
            .unwrap_or_default();
        set.extend(
            self.add_config
                .as_deref()
                .map(pairs)
                .transpose()?
                .unwrap_or_default(),
        );
        let deleted = self
            .delete_config
            .iter()
            .map(|name| (name.trim().to_owned(), None));
        let changes: Vec<_> = set
            .into_iter()
            .map(|(name, value)| (name, Some(value)))
            .chain(deleted)
            .collect();
        ensure!(
            !changes.is_empty(),
            "--alter needs --add-config or --delete-config"
        );
        match kind {
            Some(kind) => cluster.alter_configs(kind, name, changes)?,
            None if entities == [("users", Some(name))] && changes[0].0.starts_with("SCRAM") => {
                alter_credentials(cluster, name, changes)?
            }
            None => alter_quotas(cluster, &entities, changes)?,
        }
        if name.is_empty() {
            outln!("Completed updating default config for {entity_kind} in the cluster.");
        } else {
            outln!(
                "Completed updating config for {} {}.",
                entity_kind.trim_end_matches('s'),
                escaped(name)
            );
        }
        Ok(())
    }
}

impl Configs {
    fn entities(&self) -> Result<Vec<Entity<'_>>> {
        // An empty name, such as an unset shell variable, must not be mistaken for the default entity.
        let defaults = std::env::args_os()
            .filter(|argument| argument == "--entity-default" || argument == "-entity-default")
            .count();
        ensure!(
            self.entity_name
                .iter()
                .filter(|name| name.is_empty())
                .count()
                == defaults,
            "--entity-name needs a name"
        );
        ensure!(
            self.entity_name.len() <= self.entity_type.len(),
            "each entity needs its --entity-type"
        );
        let mut names = self.entity_name.iter().map(String::as_str);
        let mut all: Vec<_> = self
            .entity_type
            .iter()
            .map(|entity_type| (entity_type.as_str(), names.next()))
            .collect();
        for (entity_kind, name, is_default) in [
            ("topics", &self.topic, false),
            ("brokers", &self.broker, self.broker_defaults),
            ("broker-loggers", &self.broker_logger, false),
            ("groups", &self.group, false),
            ("client-metrics", &self.client_metrics, false),
            ("users", &self.user, self.user_defaults),
            ("clients", &self.client, self.client_defaults),
            ("ips", &self.ip, self.ip_defaults),
        ] {
            ensure!(
                name.as_deref() != Some(""),
                "the name of one of the {entity_kind} is empty"
            );
            if name.is_some() || is_default {
                all.push((entity_kind, name.as_deref().or(Some(""))));
            }
        }
        Ok(all)
    }

    fn print_settings(
        &self,
        cluster: &mut Cluster,
        kind: Kind,
        (entity_kind, name): Entity<'_>,
    ) -> Result<()> {
        let mut names = cluster.names(kind)?;
        let singular = entity_kind.trim_end_matches('s');
        if kind == Kind::Broker {
            names.push(String::new());
        }
        if kind == Kind::Group {
            names.extend(cluster.groups()?.into_iter().map(|group| group.group_id));
            names.sort();
            names.dedup();
        }
        if let Some(name) = name {
            names.retain(|listed| listed == name);
            if self.all {
                names = vec![name.to_owned()];
            } else if names.is_empty() {
                outln!(
                    "The {singular} '{}' doesn't exist and doesn't have dynamic config.",
                    escaped(name)
                );
            }
        }
        try_all(cluster, names, |cluster, name| {
            if name.is_empty() {
                outln!("Default configs for {entity_kind} in the cluster are:");
            } else {
                outln!(
                    "{} configs for {singular} {} are:",
                    if self.all { "All" } else { "Dynamic" },
                    escaped(&name)
                );
            }
            for config in cluster
                .configs(kind, &name)?
                .iter()
                .filter(|config| self.all || config.config_source == kind.own_source(&name))
            {
                let synonyms = config.synonyms.iter().map(|synonym| {
                    format!(
                        "{}:{}={}",
                        source_name(synonym.source),
                        synonym.name,
                        synonym.value.as_deref().unwrap_or("null")
                    )
                });
                outln!(
                    "  {}={} sensitive={} synonyms={{{}}}",
                    escaped(&config.name),
                    escaped(config.value.as_deref().unwrap_or("null")),
                    config.is_sensitive,
                    escaped(&join(synonyms, ", "))
                );
            }
            Ok(())
        })
    }
}

fn quota_entity(&(entity_kind, name): &Entity<'_>) -> Result<EntityData> {
    let entity_type = match entity_kind {
        "users" => "user",
        "clients" => "client-id",
        "ips" => "ip",
        _ => bail!("{entity_kind:?} is not a valid entity type here"),
    };
    Ok(EntityData {
        entity_type: entity_type.into(),
        entity_name: name.filter(|name| !name.is_empty()).map(str::to_owned),
    })
}

fn alter_quotas(
    cluster: &mut Cluster,
    entities: &[Entity<'_>],
    changes: Vec<Change>,
) -> Result<()> {
    let ops = changes.into_iter().map(|(key, value)| {
        Ok(OpData {
            key,
            remove: value.is_none(),
            value: value.as_deref().map_or(Ok(0.0), number)?,
        })
    });
    let entity = entities.iter().map(quota_entity).collect::<Result<_>>()?;
    cluster.alter_quotas(entity, ops.collect::<Result<_>>()?)
}

fn print_quotas(cluster: &mut Cluster, entities: &[Entity<'_>]) -> Result<()> {
    let component = |entity: &Entity<'_>| {
        let match_type = match entity.1 {
            None => MATCH_ANY_NAME,
            Some("") => MATCH_DEFAULT,
            Some(_) => MATCH_EXACT,
        };
        quota_entity(entity).map(|entity| ComponentData {
            entity_type: entity.entity_type,
            match_type,
            r#match: entity.entity_name,
        })
    };
    for mut entry in cluster.quotas(entities.iter().map(component).collect::<Result<_>>()?)? {
        entry
            .entity
            .sort_by_key(|entity| entity.entity_type != "user");
        let entity_names = entry.entity.iter().map(|entity| {
            let kind = entity.entity_type.replace("user", "user-principal");
            entity.entity_name.as_ref().map_or_else(
                || format!("the default {kind}"),
                |name| format!("{kind} '{name}'"),
            )
        });
        outln!(
            "Quota configs for {} are {}",
            escaped(&join(entity_names, ", ")),
            join(
                entry.values.iter().map(|quota| format!(
                    "{}={}",
                    quota.key,
                    java_float(quota.value)
                )),
                ", "
            )
        );
    }
    match entities {
        [("users", name)] if *name != Some("") => print_credentials(cluster, *name),
        _ => Ok(()),
    }
}

fn print_credentials(cluster: &mut Cluster, user: Option<&str>) -> Result<()> {
    for (user, credentials) in cluster.scram_users(user)? {
        let shown = |(scram, iterations)| {
            format!("{}=iterations={iterations}", Mechanism::Scram(scram).name())
        };
        outln!(
            "SCRAM credential configs for user-principal '{}' are {}",
            escaped(&user),
            join(credentials.into_iter().map(shown), ", ")
        );
    }
    Ok(())
}

fn alter_credentials(cluster: &mut Cluster, user: &str, changes: Vec<Change>) -> Result<()> {
    for (name, value) in changes {
        let Some(Mechanism::Scram(scram)) = Mechanism::named(&name) else {
            bail!("{name} is not a SCRAM mechanism")
        };
        if let Some(value) = value {
            let (before, password) = value
                .split_once("password=")
                .context("expected [iterations=N,password=...]")?;
            let iterations = if before.is_empty() {
                *scram::ITERATIONS.start()
            } else {
                number(
                    before
                        .trim_start_matches("iterations=")
                        .trim_end_matches(','),
                )?
            };
            cluster.set_scram_credential(user, scram, password, iterations)?;
        } else {
            cluster.delete_scram_credential(user, scram)?;
        }
    }
    Ok(())
}
