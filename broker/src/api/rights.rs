//! What the client of a request may do. Shell: it writes the audit log; the rules are in `security::authorizer`.

use std::cell::{Cell, RefCell};

use foldhash::HashSet;
use protocol::addressing::TopicRef;
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::types::Uuid;

use crate::metadata::acls::Operation::{
    self, Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, DescribeConfigs,
    IdempotentWrite, Read, Write,
};
use crate::metadata::acls::{CLUSTER_NAME, Resource};
use crate::metadata::image::{ClusterImage, ResourceType, TopicImage};
use crate::security::audit;
use crate::security::authorizer::Action;
use crate::security::principal::Caller;
use crate::shard::Shard;

/// Topics that a connection remembers.
const GRANTED_MAX: usize = 1024;

/// The topics that a connection was let into by one image: produce and fetch then cost one look-up.
#[derive(Debug, Default)]
pub(crate) struct Granted {
    by_offset: Cell<i64>,
    topics: RefCell<HashSet<(Uuid, Operation)>>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Rights<'a> {
    pub(crate) shard: &'a Shard,
    pub(crate) caller: &'a Caller,
    pub(crate) key: ApiKey,
}

impl Rights<'_> {
    /// Without an authorizer everybody may do everything.
    pub(crate) fn are_checked(self) -> bool {
        self.shard.settings.access.authorizer.is_some()
    }

    /// For what only filters an answer, or has a second way: nothing is logged.
    pub(crate) fn has(self, operation: Operation, resource: Resource, name: &str) -> bool {
        self.shard
            .settings
            .access
            .authorizer
            .as_ref()
            .is_none_or(|authorizer| {
                authorizer
                    .decide(
                        &self.shard.image.borrow().acls,
                        self.caller,
                        Action {
                            operation,
                            resource,
                            name,
                        },
                    )
                    .allows()
            })
    }

    pub(crate) fn has_on_cluster(self, operation: Operation) -> bool {
        self.has(operation, Resource::Cluster, CLUSTER_NAME)
    }

    pub(crate) fn sees_topic(self, name: &str) -> bool {
        self.has(Describe, Resource::Topic, name)
    }

    /// For what a request asks for. The error is that of the kind of resource.
    pub(crate) fn need(
        self,
        operation: Operation,
        resource: Resource,
        name: &str,
    ) -> Result<(), ErrorCode> {
        let Some(authorizer) = &self.shard.settings.access.authorizer else {
            return Ok(());
        };
        let (image, action) = (
            self.shard.image.borrow(),
            Action {
                operation,
                resource,
                name,
            },
        );
        let rule = authorizer.decide(&image.acls, self.caller, action);
        audit::note(self.caller, self.key, action, rule);
        rule.allows().then_some(()).ok_or(match resource {
            Resource::Topic => ErrorCode::TopicAuthorizationFailed,
            Resource::Group => ErrorCode::GroupAuthorizationFailed,
            Resource::Cluster => ErrorCode::ClusterAuthorizationFailed,
            Resource::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
            Resource::DelegationToken | Resource::User => {
                ErrorCode::DelegationTokenAuthorizationFailed
            }
        })
    }

    pub(crate) fn cluster(self, operation: Operation) -> Result<(), ErrorCode> {
        self.need(operation, Resource::Cluster, CLUSTER_NAME)
    }

    pub(crate) fn topic(self, operation: Operation, name: &str) -> Result<(), ErrorCode> {
        self.need(operation, Resource::Topic, name)
    }

    pub(crate) fn group(self, operation: Operation, id: &str) -> Result<(), ErrorCode> {
        self.need(operation, Resource::Group, id)
    }

    pub(crate) fn transaction(self, operation: Operation, id: &str) -> Result<(), ErrorCode> {
        self.need(operation, Resource::TransactionalId, id)
    }

    /// On the owner of settings, by the code that requests about settings have for its kind.
    pub(crate) fn configs(
        self,
        operation: Operation,
        kind: i8,
        name: &str,
    ) -> Result<(), ErrorCode> {
        match ResourceType::from_code(kind) {
            Some(ResourceType::Topic) => self.topic(operation, name),
            Some(ResourceType::Group) => self.group(operation, name),
            Some(
                ResourceType::Broker | ResourceType::BrokerLogger | ResourceType::ClientMetrics,
            ) => self.cluster(operation),
            None => Ok(()), // refused as invalid
        }
    }

    /// What a producer without a transactional id needs for its producer id.
    pub(crate) fn idempotent_write(self) -> Result<(), ErrorCode> {
        match &self.shard.settings.access.authorizer {
            Some(it) if it.may_write_somewhere(&self.shard.image().acls, self.caller) => Ok(()),
            _ => self.cluster(IdempotentWrite),
        }
    }

    /// The topic of this name, for who may read it: offsets are committed and deleted by that right.
    pub(crate) fn readable<'i>(
        self,
        image: &'i ClusterImage,
        name: &str,
    ) -> Result<&'i TopicImage, ErrorCode> {
        self.topic(Read, name)?;
        Ok(image
            .topic(name)
            .ok_or(ErrorCode::UnknownTopicOrPartition)?)
    }

    /// The topic that a produce or a fetch names. Without the right a name that exists and one that does not look alike;
    /// ids are no secret.
    pub(crate) fn resolve<'i>(
        self,
        granted: &Granted,
        image: &'i ClusterImage,
        named: &TopicRef,
        operation: Operation,
    ) -> Result<&'i TopicImage, ErrorCode> {
        let topic = match (image.resolve(named), named) {
            (Ok(topic), _) if !self.are_checked() => return Ok(topic),
            (Ok(topic), _) => topic,
            (Err(unknown), TopicRef::Name(name)) => {
                return self.topic(operation, name).and(Err(unknown));
            }
            (Err(unknown), TopicRef::Id(_)) => return Err(unknown),
        };
        let mut topics = granted.topics.borrow_mut();
        let offset = image.applied.offset;
        if granted.by_offset.replace(offset) != offset || topics.len() >= GRANTED_MAX {
            topics.clear();
        }
        if !topics.contains(&(topic.id, operation)) || audit::shows_permissions() {
            self.topic(operation, &topic.name)?;
            topics.insert((topic.id, operation));
        }
        Ok(topic)
    }

    pub(crate) fn topic_operations(self, name: &str) -> i32 {
        self.operations(Resource::Topic, name, &[Read, Write, Create, Delete, Alter])
    }

    pub(crate) fn group_operations(self, id: &str) -> i32 {
        self.operations(Resource::Group, id, &[Read, Delete])
    }

    pub(crate) fn cluster_operations(self) -> i32 {
        let own = [Create, Alter, ClusterAction, IdempotentWrite];
        self.cluster(Describe).map_or(0, |()| {
            self.operations(Resource::Cluster, CLUSTER_NAME, &own)
        })
    }

    /// "Authorized operations": a bit for each that is allowed, of those that all resources have and this kind's own.
    fn operations(self, resource: Resource, name: &str, own: &[Operation]) -> i32 {
        let all = own.iter().chain(&[Describe, DescribeConfigs, AlterConfigs]);
        all.filter(|it| self.has(**it, resource, name))
            .map(|it| 1 << *it as i8)
            .sum()
    }
}
