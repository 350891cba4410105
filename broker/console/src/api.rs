//! The API that the console's page calls. There are no sessions: each call carries its credentials,
//! and the broker authenticates them. Shell.

use std::sync::Arc;
use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::configs::Kind;
use admin::cluster::error::BrokerError;
use admin::cluster::limits::MemoryLimit;
use admin::cluster::offsets::Offsets;
use admin::cluster::record_deletion::DeletionPlan;
use admin::partial::from_reachable_brokers;
use admin::records::producer::Producer;
use admin::{consumers, group_views, sizes, topic_summary, views};
use anyhow::{Context as _, anyhow, ensure};
use client::{ConnectionError, Credentials};
use config::units::plain_value;
use hyper::StatusCode;
use protocol::error_code::ErrorCode;
use runtime::clock;
use sasl::{Mechanism, Secret};
use schemas::{Decoder, Decoding};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::messages::{Download, Search};
use crate::response_limit::to_json;
use crate::routes::{JSON, Reply, TEXT};
use crate::{ConsoleAccess, Node, Peer, User, health, load};

const RETRY_TIMEOUT: Duration = Duration::from_secs(5);
/// For all requests of a call that only reads.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// Longer than the timeout that the brokers get, so that their response reports the outcome.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);
/// The check waits several seconds for each step at which a node does not respond.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(30);
const BYTES: &str = "application/octet-stream";

#[derive(Deserialize)]
struct ApiRequest {
    login: Option<Login>,
    call: Call,
}

#[derive(Deserialize)]
struct Login {
    mechanism: String,
    user: Name,
    secret: String,
}

/// A string that is short enough for a Kafka request.
#[derive(Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct Name(pub(crate) String);

impl Name {
    fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for Name {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        if text.len() > protocol::codec::STRING_BYTES_MAX {
            Err("a text is too long")
        } else {
            Ok(Self(text))
        }
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Call {
    About,
    /// Only checks the credentials.
    Login,
    History,
    Topics,
    Groups,
    Acls,
    Quotas,
    LogDirs,
    Partitions(Name),
    TopicSummary(Name),
    Group(Name),
    Configs(Kind, Name),
    Messages(Search),
    PlanReset(Reset),
    PlanRecordDeletion(RecordDeletion),
    Health,
    Shards,
    Load,
    /// The groups of one topic, or of all.
    Consumers(Option<Name>),
    /// The sizes of one topic's partitions, or of all topics.
    Sizes(Option<Name>),
    Download(Download),
    Change(Change),
}

enum Output {
    Json(Value),
    File(Vec<u8>),
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Change {
    CreateTopic {
        topic: Name,
        partitions: Option<i32>,
        replicas: Option<i16>,
    },
    DeleteTopic(Name),
    SetConfig {
        topic: Name,
        name: Name,
        value: Option<Name>,
    },
    Write {
        topic: Name,
        key: Option<String>,
        #[serde(deserialize_with = "Option::deserialize")]
        value: Option<String>,
        partition: Option<u32>,
    },
    Reset(Reset),
    /// The partition indexes and new log start offsets of a preview.
    DeleteRecords {
        topic: Name,
        new_starts: Vec<(i32, u64)>,
    },
}

#[derive(Deserialize)]
struct RecordDeletion {
    topic: Name,
    partition: Option<i32>,
    before: String,
}

#[derive(Deserialize)]
struct Reset {
    group: Name,
    topic: Option<Name>,
    to: String,
}

pub(crate) fn handle(node: &dyn Node, decoder: &Decoder, peer: Peer, body: &[u8]) -> Reply {
    let parsed =
        serde_json::from_slice(body).map_err(|error| (StatusCode::BAD_REQUEST, error.into()));
    match parsed.and_then(|request| authorize_and_execute(node, decoder, peer, request)) {
        Ok(Output::File(bytes)) => Reply::new(StatusCode::OK, BYTES, bytes),
        Ok(Output::Json(value)) => match to_json(&value) {
            Ok(text) => Reply::new(StatusCode::OK, JSON, text),
            Err(error) => Reply::new(StatusCode::UNPROCESSABLE_ENTITY, TEXT, error.to_string()),
        },
        Err((status, error)) => Reply::new(status, TEXT, format!("{error:#}")),
    }
}

fn authorize_and_execute(
    node: &dyn Node,
    decoder: &Decoder,
    peer: Peer,
    ApiRequest { login, call }: ApiRequest,
) -> Result<Output, (StatusCode, anyhow::Error)> {
    let forbidden = |error| (StatusCode::FORBIDDEN, error);
    let ConsoleAccess {
        mut route,
        mechanisms,
        may_write,
    } = node.access(peer).map_err(forbidden)?;
    let is_change = matches!(call, Call::Change(_));
    if is_change && !may_write {
        return Err(forbidden(anyhow!("changes need millrace.console=write")));
    }
    let mechanism_names: Vec<_> = mechanisms
        .iter()
        .map(|mechanism| mechanism.name())
        .collect();
    let about =
        json!({"mechanisms": mechanism_names, "mayWrite": may_write, "decodings": Decoding::ALL});
    let needs_user = !matches!(call, Call::About);
    let credentials = login.and_then(|login| login.credentials(&mechanisms));
    let user = match &credentials {
        None if mechanisms.is_empty() || !needs_user => User::Anonymous,
        None => return Err((StatusCode::UNAUTHORIZED, anyhow!("log in"))),
        Some(Credentials::Plain { user, .. } | Credentials::Scram { user, .. }) => {
            User::Named(user.clone())
        }
        Some(Credentials::Bearer(_) | Credentials::Kerberos(_)) => User::BearerToken,
    };
    route.security.credentials = credentials.map(Arc::new);
    let failed = |error: anyhow::Error| match error.downcast_ref() {
        Some(ConnectionError::Authentication { reason, .. }) => {
            node.log_failed_authentication(peer, reason);
            (StatusCode::UNAUTHORIZED, anyhow!("{reason}"))
        }
        Some(_) | None => (StatusCode::UNPROCESSABLE_ENTITY, error),
    };
    let mut cluster = Cluster::new(route, RETRY_TIMEOUT).map_err(failed)?;
    let timeout = if is_change {
        CHANGE_TIMEOUT
    } else if matches!(call, Call::Health) {
        HEALTH_TIMEOUT
    } else {
        READ_TIMEOUT
    };
    cluster.deadline = Some(clock::monotonic() + timeout);
    cluster.memory = MemoryLimit::CONSOLE;
    if needs_user {
        // Authenticate first, so that only an authenticated user learns anything about its ACLs.
        cluster.connect_and_authenticate().map_err(failed)?;
        node.check_host_acls(peer, &user).map_err(forbidden)?;
    }
    execute(node, decoder, &mut cluster, call, about).map_err(failed)
}

impl Login {
    fn credentials(self, offered: &[Mechanism]) -> Option<Credentials> {
        let user = self.user.0;
        let password = Secret::new(self.secret);
        Some(
            match *offered
                .iter()
                .find(|mechanism| mechanism.name() == self.mechanism)?
            {
                Mechanism::Plain => Credentials::Plain { user, password },
                Mechanism::Scram(scram) => Credentials::Scram {
                    scram,
                    user,
                    password,
                },
                Mechanism::OAuthBearer => Credentials::Bearer(Box::new(move || password.clone())),
                Mechanism::Gssapi => return None,
            },
        )
    }
}

fn execute(
    node: &dyn Node,
    decoder: &Decoder,
    cluster: &mut Cluster,
    call: Call,
    about: Value,
) -> anyhow::Result<Output> {
    if matches!(call, Call::History | Call::Shards) {
        load::authorize(cluster)?;
    }
    let value = match call {
        Call::Download(download) => return download.run(cluster, decoder).map(Output::File),
        Call::About | Call::Login => about,
        Call::History => node.history(),
        Call::Shards => node.shard_load().context("a shard does not respond")?,
        Call::Load => load::report(cluster)?,
        Call::Health => health::report(cluster)?,
        Call::Messages(search) => {
            from_reachable_brokers(cluster, |cluster| search.run(cluster, decoder))?
        }
        Call::Change(change) => change.apply(cluster).map(|()| Value::Null)?,
        Call::Topics => views::topics(cluster)?.into(),
        Call::Groups => from_reachable_brokers(cluster, |cluster| {
            group_views::list(cluster, |_| true, group_views::LAGS_TIME_BRIEF)
        })?,
        Call::Acls => acls(cluster)?,
        Call::Quotas => views::quotas(cluster)?.into(),
        Call::LogDirs => views::log_dirs(cluster)?.into(),
        Call::Partitions(topic) => {
            from_reachable_brokers(cluster, |cluster| views::partitions(cluster, &topic.0))?
        }
        Call::TopicSummary(topic) => from_reachable_brokers(cluster, |cluster| {
            topic_summary::table(cluster, &[topic.0], true)
        })?,
        Call::Consumers(topic) => from_reachable_brokers(cluster, |cluster| {
            consumers::table(cluster, topic.as_ref().map(Name::as_str))
        })?,
        Call::Sizes(topic) => sizes::table(cluster, topic.as_ref().map(Name::as_str))?,
        Call::Group(group) => {
            from_reachable_brokers(cluster, |cluster| group_views::all(cluster, &group.0))?
        }
        Call::Configs(kind, name) => {
            views::with_units(views::configs(cluster, kind, &name.0, true)?).into()
        }
        Call::PlanRecordDeletion(deletion) => {
            views::record_deletion(&deletion.plan(cluster)?).into()
        }
        Call::PlanReset(reset) => views::offsets(&reset.plan(cluster)?).into(),
    };
    Ok(Output::Json(value))
}

/// Without an authorizer the table is empty, and its field `disabled` is true.
fn acls(cluster: &mut Cluster) -> anyhow::Result<Value> {
    match views::acls(cluster) {
        Err(error) if BrokerError::code_of(&error) == Some(ErrorCode::SecurityDisabled) => {
            Ok(json!({"columns": [], "rows": [], "disabled": true}))
        }
        table => table.map(Value::from),
    }
}

impl RecordDeletion {
    fn plan(&self, cluster: &mut Cluster) -> anyhow::Result<DeletionPlan> {
        let before = self.before.parse()?;
        cluster.plan_record_deletion(&self.topic.0, self.partition.as_slice(), before)
    }
}

impl Reset {
    fn plan(&self, cluster: &mut Cluster) -> anyhow::Result<Offsets> {
        let topic = self.topic.as_ref().map(|topic| topic.0.clone());
        cluster.plan_reset(&self.group.0, topic.as_slice(), self.to.parse()?)
    }
}

impl Change {
    fn apply(self, cluster: &mut Cluster) -> anyhow::Result<()> {
        match self {
            Self::CreateTopic {
                topic,
                partitions,
                replicas,
            } => cluster.create_topic(&topic.0, (partitions, replicas), Vec::new(), &[]),
            Self::DeleteTopic(topic) => cluster.delete_topics(vec![topic.0]),
            Self::SetConfig { topic, name, value } => {
                let value = value.map(|value| plain_value(&name.0, &value.0));
                cluster.alter_configs(Kind::Topic, &topic.0, [(name.0, value)])
            }
            Self::DeleteRecords { topic, new_starts } => {
                let count = cluster.topic(&topic.0)?.partitions.len();
                ensure!(
                    new_starts.len() <= count,
                    "the topic has only {count} partitions"
                );
                let mut offsets = Offsets::new();
                for (index, offset) in new_starts {
                    offsets.insert((topic.0.clone(), index), offset.try_into()?);
                }
                let mut results = cluster.delete_records(offsets).into_iter();
                results.try_for_each(|((_, index), result)| {
                    result
                        .map(drop)
                        .with_context(|| format!("partition {index}"))
                })
            }
            Self::Reset(reset) => {
                let plan = reset.plan(cluster)?;
                cluster.commit(&reset.group.0, None, &plan)
            }
            Self::Write {
                topic,
                key,
                value,
                partition,
            } => {
                let mut producer = Producer::new(cluster, &topic.0)?;
                if let Some(index) = partition {
                    producer.choose_partition(index)?;
                }
                producer.add(
                    key.as_ref().map(String::as_bytes),
                    value.as_ref().map(String::as_bytes),
                    &[],
                );
                producer.flush(cluster).map(drop)
            }
        }
    }
}
