//! Authorizes the principal of a request against the ACLs. Shell: it writes the audit log; the rules are in
//! `security::authorizer`.

use std::cell::{Cell, RefCell};

use config::access::AuthorizerSettings;
use foldhash::HashSet;
use metadata::acls::Operation::{
    self, Alter, AlterConfigs, ClusterAction, Create, Delete, Describe, DescribeConfigs,
    IdempotentWrite, Read, Write,
};
use metadata::acls::{CLUSTER_NAME, Resource};
use metadata::image::{ClusterImage, ResourceType, TopicImage};
use protocol::addressing::TopicRef;
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;
use protocol::types::Uuid;
use security::audit;
use security::authorizer::{self, Action};
use security::principal::Caller;

use crate::shard::Shard;

/// The maximum number of cached authorizations of a connection.
const CACHED_TOPICS_MAX: usize = 1024;

/// A connection's cache of authorized topics, valid for one metadata image. Produce and fetch then need a single
/// lookup.
#[derive(Debug, Default)]
pub(crate) struct AuthorizedTopics {
    image_offset: Cell<i64>,
    topics: RefCell<HashSet<(Uuid, Operation)>>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestAuthorizer<'a> {
    pub(crate) shard: &'a Shard,
    pub(crate) caller: &'a Caller,
    pub(crate) key: ApiKey,
    pub(crate) is_controller_listener: bool,
}

impl<'a> RequestAuthorizer<'a> {
    fn settings(self) -> Option<&'a AuthorizerSettings> {
        // A controller without `super.users` would deny the other voters, and the quorum could not remove the ACL.
        let has_acls = !self.is_controller_listener && !self.shard.image.borrow().acls.is_empty();
        self.shard.settings.access.enforced(has_acls)
    }

    /// Whether an authorizer is configured or the cluster has ACLs. Otherwise every operation is allowed.
    pub(crate) fn is_enforced(self) -> bool {
        self.settings().is_some()
    }

    /// Checks a permission without an audit log entry. Use it to filter a response, or when another permission is
    /// an alternative.
    pub(crate) fn is_allowed(self, operation: Operation, resource: Resource, name: &str) -> bool {
        let Some(settings) = self.settings() else {
            return true;
        };
        let image = self.shard.image.borrow();
        let action = Action {
            operation,
            resource,
            name,
        };
        authorizer::authorize(settings, &image.acls, self.caller, action).allows()
    }

    pub(crate) fn is_allowed_on_cluster(self, operation: Operation) -> bool {
        self.is_allowed(operation, Resource::Cluster, CLUSTER_NAME)
    }

    pub(crate) fn may_describe_topic(self, name: &str) -> bool {
        self.is_allowed(Describe, Resource::Topic, name)
    }

    /// Authorizes an operation that the request asks for, and writes the audit log. The error code depends on the
    /// resource type.
    pub(crate) fn authorize(
        self,
        operation: Operation,
        resource: Resource,
        name: &str,
    ) -> Result<(), ErrorCode> {
        let Some(authorizer) = self.settings() else {
            return Ok(());
        };
        let image = self.shard.image.borrow();
        let action = Action {
            operation,
            resource,
            name,
        };
        let rule = authorizer::authorize(authorizer, &image.acls, self.caller, action);
        audit::log_authorization(self.caller, self.key, action, rule);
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

    pub(crate) fn authorize_cluster(self, operation: Operation) -> Result<(), ErrorCode> {
        self.authorize(operation, Resource::Cluster, CLUSTER_NAME)
    }

    pub(crate) fn authorize_topic(self, operation: Operation, name: &str) -> Result<(), ErrorCode> {
        self.authorize(operation, Resource::Topic, name)
    }

    pub(crate) fn authorize_group(self, operation: Operation, id: &str) -> Result<(), ErrorCode> {
        self.authorize(operation, Resource::Group, id)
    }

    pub(crate) fn authorize_transactional_id(
        self,
        operation: Operation,
        id: &str,
    ) -> Result<(), ErrorCode> {
        self.authorize(operation, Resource::TransactionalId, id)
    }

    /// Authorizes an operation on a config resource. `kind` is the resource type code of the config APIs.
    pub(crate) fn authorize_configs(
        self,
        operation: Operation,
        kind: i8,
        name: &str,
    ) -> Result<(), ErrorCode> {
        match ResourceType::from_code(kind) {
            Some(ResourceType::Topic) => self.authorize_topic(operation, name),
            Some(ResourceType::Group) => self.authorize_group(operation, name),
            Some(
                ResourceType::Broker | ResourceType::BrokerLogger | ResourceType::ClientMetrics,
            ) => self.authorize_cluster(operation),
            None => Ok(()), // rejected later as invalid
        }
    }

    /// Authorizes `InitProducerId` for a producer without a transactional id.
    pub(crate) fn authorize_idempotent_write(self) -> Result<(), ErrorCode> {
        match self.settings() {
            Some(authorizer)
                if authorizer::may_write_any_topic(
                    authorizer,
                    &self.shard.image().acls,
                    self.caller,
                ) =>
            {
                Ok(())
            }
            _ => self.authorize_cluster(IdempotentWrite),
        }
    }

    /// Returns the topic if the principal may `Read` it, which is the ACL for committing and deleting offsets.
    pub(crate) fn readable_topic<'i>(
        self,
        image: &'i ClusterImage,
        name: &str,
    ) -> Result<&'i TopicImage, ErrorCode> {
        self.authorize_topic(Read, name)?;
        Ok(image
            .topic(name)
            .ok_or(ErrorCode::UnknownTopicOrPartition)?)
    }

    /// Like `readable_topic`. An unknown id is reported before the ACLs are checked.
    pub(crate) fn readable_topic_by_id(
        self,
        image: &ClusterImage,
        id: Uuid,
    ) -> Result<&TopicImage, ErrorCode> {
        let topic = image.topic_by_id(id).ok_or(ErrorCode::UnknownTopicId)?;
        self.readable_topic(image, &topic.name)
    }

    /// Resolves and authorizes the topic of a produce or fetch. An unauthorized client gets the same error whether
    /// or not a name exists. Topic ids are not secret.
    pub(crate) fn resolve_topic<'i>(
        self,
        cache: &AuthorizedTopics,
        image: &'i ClusterImage,
        topic_ref: &TopicRef,
        operation: Operation,
    ) -> Result<&'i TopicImage, ErrorCode> {
        let topic = match (image.resolve(topic_ref), topic_ref) {
            (Ok(topic), _) if !self.is_enforced() => return Ok(topic),
            (Ok(topic), _) => topic,
            (Err(unknown), TopicRef::Name(name)) => {
                return self.authorize_topic(operation, name).and(Err(unknown));
            }
            (Err(unknown), TopicRef::Id(_)) => return Err(unknown),
        };
        let mut topics = cache.topics.borrow_mut();
        let offset = image.applied.offset;
        if cache.image_offset.replace(offset) != offset || topics.len() >= CACHED_TOPICS_MAX {
            topics.clear();
        }
        if !topics.contains(&(topic.id, operation)) || audit::logs_allowed_operations() {
            self.authorize_topic(operation, &topic.name)?;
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
        self.authorize_cluster(Describe).map_or(0, |()| {
            self.operations(Resource::Cluster, CLUSTER_NAME, &own)
        })
    }

    /// The "authorized operations" bit set, over the operations of all resource types and this type's `own`.
    fn operations(self, resource: Resource, name: &str, own: &[Operation]) -> i32 {
        let all = own.iter().chain(&[Describe, DescribeConfigs, AlterConfigs]);
        all.filter(|operation| self.is_allowed(**operation, resource, name))
            .map(|operation| 1 << *operation as i8)
            .sum()
    }
}
