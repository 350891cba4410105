//! The ACLs of the metadata image, indexed by resource name, and Kafka's codes for their fields. Pure.

use std::collections::BTreeMap;
use std::sync::Arc;

pub use protocol::messages::metadata::AccessControlEntryRecord as Acl;
use protocol::types::Uuid;

use super::buckets::BucketMap;

/// Codes that all ACL fields share. `ANY` matches every value in a filter.
pub const UNKNOWN: i8 = 0;
pub const ANY: i8 = 1;
/// Pattern types. `MATCH` is valid only in filters.
pub const MATCH: i8 = 2;
pub const LITERAL: i8 = 3;
pub const PREFIXED: i8 = 4;
/// Permission types.
pub const DENY: i8 = 2;
pub const ALLOW: i8 = 3;
/// Matches everything when used as a literal name or a host.
pub const WILDCARD: &str = "*";
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// The names of one field's codes, in code order and separated by spaces.
#[derive(Debug)]
pub struct Names(&'static str);

pub const RESOURCES: Names =
    Names("UNKNOWN ANY TOPIC GROUP CLUSTER TRANSACTIONAL_ID DELEGATION_TOKEN USER");
pub const PATTERNS: Names = Names("UNKNOWN ANY MATCH LITERAL PREFIXED");
pub const PERMISSIONS: Names = Names("UNKNOWN ANY DENY ALLOW");
pub const OPERATIONS: Names = Names(
    "UNKNOWN ANY ALL READ WRITE CREATE DELETE ALTER DESCRIBE CLUSTER_ACTION DESCRIBE_CONFIGS ALTER_CONFIGS \
     IDEMPOTENT_WRITE CREATE_TOKENS DESCRIBE_TOKENS TWO_PHASE_COMMIT",
);

impl Names {
    pub fn of(&self, code: i8) -> &'static str {
        let name = usize::try_from(code)
            .ok()
            .and_then(|code| self.0.split(' ').nth(code));
        name.unwrap_or("UNKNOWN")
    }

    pub fn knows(&self, code: i8) -> bool {
        self.of(code) != self.of(UNKNOWN)
    }
}

/// A resource type. The variants are named as in Kafka's authorizer log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    Topic = 2,
    Group = 3,
    Cluster = 4,
    TransactionalId = 5,
    DelegationToken = 6,
    User = 7,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Operation {
    All = 2,
    Read = 3,
    Write = 4,
    Create = 5,
    Delete = 6,
    Alter = 7,
    Describe = 8,
    ClusterAction = 9,
    DescribeConfigs = 10,
    AlterConfigs = 11,
    IdempotentWrite = 12,
    CreateTokens = 13,
    DescribeTokens = 14,
}

/// Whether an ACL's pattern matches a resource name.
pub fn covers(acl: &Acl, name: &str) -> bool {
    match acl.pattern_type {
        LITERAL => acl.resource_name == name || acl.resource_name == WILDCARD,
        PREFIXED => name.starts_with(&acl.resource_name),
        _ => false,
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct AclsImage {
    by_id: BucketMap<Uuid, Arc<Acl>>,
    /// Keyed by the pattern's name. Each list is sorted by id.
    #[expect(
        clippy::rc_buffer,
        reason = "it grows in place while no older image shares it"
    )]
    by_name: BucketMap<Arc<str>, Arc<Vec<Arc<Acl>>>>,
    /// The number of prefixed patterns of each length. Only prefixes of these lengths are looked up.
    prefix_lengths: Arc<BTreeMap<usize, usize>>,
}

impl AclsImage {
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// All entries, in no order.
    pub fn iter(&self) -> impl Iterator<Item = &Acl> {
        self.by_id.values().map(Arc::as_ref)
    }

    /// The entries whose pattern has exactly this name.
    pub fn named(&self, name: &str) -> impl Iterator<Item = &Acl> + use<'_> {
        let named = self.by_name.get(name).into_iter();
        named.flat_map(|named| named.iter()).map(Arc::as_ref)
    }

    /// The ACLs that apply to a resource, for all principals. Some may appear twice.
    pub fn of_resource(&self, resource: Resource, name: &str) -> impl Iterator<Item = &Acl> {
        let lengths = self.prefix_lengths.range(..name.len());
        let prefixes = lengths.filter_map(|(length, _)| name.get(..*length));
        let found = [name, WILDCARD]
            .into_iter()
            .chain(prefixes)
            .flat_map(|name| self.named(name));
        found.filter(move |acl| acl.resource_type == resource as i8 && covers(acl, name))
    }

    pub(crate) fn add(&mut self, acl: &Acl) {
        self.remove(acl.id);
        let shared = Arc::new(acl.clone());
        self.by_id.insert(acl.id, Arc::clone(&shared));
        self.change_named(&acl.resource_name, |named| {
            named.insert(named.partition_point(|other| other.id < acl.id), shared);
        });
        if acl.pattern_type == PREFIXED {
            *Arc::make_mut(&mut self.prefix_lengths)
                .entry(acl.resource_name.len())
                .or_default() += 1;
        }
    }

    pub(crate) fn remove(&mut self, id: Uuid) {
        let Some(acl) = self.by_id.remove(&id) else {
            return;
        };
        self.change_named(&acl.resource_name, |named| {
            named.retain(|other| other.id != id)
        });
        if acl.pattern_type == PREFIXED {
            let lengths = Arc::make_mut(&mut self.prefix_lengths);
            lengths
                .entry(acl.resource_name.len())
                .and_modify(|count| *count -= 1);
            lengths.retain(|_, count| *count > 0);
        }
    }

    fn change_named(&mut self, name: &str, change: impl FnOnce(&mut Vec<Arc<Acl>>)) {
        let mut named = self.by_name.remove(name).unwrap_or_default();
        change(Arc::make_mut(&mut named));
        if !named.is_empty() {
            self.by_name.insert(name.into(), named);
        }
    }
}
