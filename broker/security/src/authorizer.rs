//! ACL authorization, with the semantics of Kafka's `StandardAuthorizer`. Pure.

use std::fmt;

use config::access::AuthorizerSettings;
use metadata::acls::{
    ALLOW, Acl, AclsImage, DENY, LITERAL, OPERATIONS, Operation, PATTERNS, PERMISSIONS, PREFIXED,
    RESOURCES, Resource, WILDCARD,
};
use metadata::address_range::AddressRange;

use super::principal::Caller;

pub const EVERY_USER: &str = "User:*";
/// The placeholder topic that Kafka checks first when it authorizes by resource type.
const PLACEHOLDER_TOPIC: &str = "hardcode";

/// An operation on a resource.
#[derive(Clone, Copy, Debug)]
pub struct Action<'a> {
    pub operation: Operation,
    pub resource: Resource,
    pub name: &'a str,
}

/// The rule that decided an authorization.
#[derive(Clone, Copy, Debug)]
pub enum Rule<'a> {
    SuperUser,
    DefaultAllow,
    DefaultDeny,
    Matching(&'a Acl),
}

impl Rule<'_> {
    pub fn allows(self) -> bool {
        match self {
            Self::SuperUser | Self::DefaultAllow => true,
            Self::DefaultDeny => false,
            Self::Matching(acl) => acl.permission_type == ALLOW,
        }
    }
}

/// Formats the rule as in Kafka's audit log.
impl fmt::Display for Rule<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self::Matching(acl) = self else {
            return write!(f, "{self:?}");
        };
        write!(
            f,
            "MatchingAcl(acl=StandardAcl[resourceType={}, resourceName={}, patternType={}, principal={}, host={}, \
             operation={}, permissionType={}])",
            RESOURCES.of(acl.resource_type),
            acl.resource_name,
            PATTERNS.of(acl.pattern_type),
            acl.principal,
            acl.host,
            OPERATIONS.of(acl.operation),
            PERMISSIONS.of(acl.permission_type),
        )
    }
}

pub fn is_super_user(settings: &AuthorizerSettings, caller: &Caller) -> bool {
    settings
        .super_users
        .iter()
        .any(|user| **user == **caller.principal.text())
}

/// Authorizes an action. A deny ACL takes precedence over an allow ACL. Any ACL on the
/// resource, for any principal, disables `allow.everyone.if.no.acl.found` for it.
pub fn authorize<'a>(
    settings: &AuthorizerSettings,
    acls: &'a AclsImage,
    caller: &Caller,
    action: Action<'_>,
) -> Rule<'a> {
    if is_super_user(settings, caller) {
        return Rule::SuperUser;
    }
    let (mut is_open, mut allowing) = (settings.allows_by_default, None);
    for acl in acls.of_resource(action.resource, action.name) {
        is_open = false;
        if applies_to(acl, caller, action.operation) {
            if acl.permission_type != ALLOW {
                return Rule::Matching(acl);
            }
            allowing.get_or_insert(acl);
        }
    }
    match allowing {
        Some(acl) => Rule::Matching(acl),
        None if is_open => Rule::DefaultAllow,
        None => Rule::DefaultDeny,
    }
}

/// Whether the caller may write to some topic: there is an allow ACL that no deny ACL covers
/// completely.
pub fn may_write_any_topic(
    settings: &AuthorizerSettings,
    acls: &AclsImage,
    caller: &Caller,
) -> bool {
    let (operation, resource) = (Operation::Write, Resource::Topic);
    let is_own = |acl: &Acl, permission: i8| {
        acl.permission_type == permission
            && acl.resource_type == resource as i8
            && applies_to(acl, caller, operation)
    };
    let is_overridden = |allowed: &Acl| {
        acls.of_resource(resource, &allowed.resource_name)
            .any(|denied| {
                let is_as_wide = allowed.pattern_type == LITERAL
                    || denied.pattern_type == PREFIXED
                    || denied.resource_name == WILDCARD;
                is_own(denied, DENY) && is_as_wide
            })
    };
    authorize(
        settings,
        acls,
        caller,
        Action {
            operation,
            resource,
            name: PLACEHOLDER_TOPIC,
        },
    )
    .allows()
        || acls
            .iter()
            .any(|acl| is_own(acl, ALLOW) && !is_overridden(acl))
}

fn applies_to(acl: &Acl, caller: &Caller, operation: Operation) -> bool {
    use Operation::{All, Alter, AlterConfigs, Delete, Describe, DescribeConfigs, Read, Write};
    let is_one_of = |operations: &[Operation]| {
        operations
            .iter()
            .any(|operation| *operation as i8 == acl.operation)
    };
    let is_implied = (operation == Describe && is_one_of(&[Read, Write, Delete, Alter]))
        || (operation == DescribeConfigs && is_one_of(&[AlterConfigs]));
    (is_one_of(&[All, operation]) || (is_implied && acl.permission_type == ALLOW))
        && (*acl.principal == **caller.principal.text() || acl.principal == EVERY_USER)
        && matches_host(&acl.host, caller)
}

/// A stored range that is invalid matches no client.
fn matches_host(host: &str, caller: &Caller) -> bool {
    host == WILDCARD
        || host == caller.host
        || AddressRange::parse(host).is_ok_and(|range| range.contains(caller.address))
}

#[cfg(test)]
mod tests {
    use config::access::AccessSettings;
    use config::layers::Layers;
    use metadata::acls::covers;
    use metadata::delta::after;
    use metadata::image::ClusterImage;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use protocol::messages::metadata::RemoveAccessControlEntryRecord;
    use protocol::types::Uuid;

    use super::*;
    use crate::principal::Principal;

    fn acl(permission_type: i8, operation: Operation, pattern_type: i8, name: &str) -> Acl {
        Acl {
            id: Uuid::ZERO,
            resource_type: Resource::Topic as i8,
            resource_name: name.to_owned(),
            pattern_type,
            principal: "User:a".to_owned(),
            host: "*".to_owned(),
            operation: operation as i8,
            permission_type,
        }
    }

    fn image(acls: &[Acl]) -> ClusterImage {
        let records = (0..).zip(acls).map(|(id, acl)| {
            Acl {
                id: Uuid::from_u128(id),
                ..acl.clone()
            }
            .into()
        });
        after(
            &ClusterImage::empty("c".into()),
            &records.collect::<Vec<_>>(),
        )
        .unwrap()
    }

    fn authorizer(allows_by_default: bool) -> AuthorizerSettings {
        AuthorizerSettings {
            super_users: vec!["User:root".to_owned()],
            allows_by_default,
        }
    }

    fn caller(user: &str) -> Caller {
        Caller::new(Principal::named(user), "::1".parse().unwrap())
    }

    #[test]
    fn settings_decide_who_needs_no_acl() {
        let image = image(&[acl(DENY, Operation::Read, LITERAL, "guarded")]);
        for (is_open, expected) in [
            ("false", [true, false, false]),
            ("true", [true, false, true]),
        ] {
            let values = [
                (
                    "authorizer.class.name",
                    "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                ),
                ("super.users", "User:CN=node,O=Test; User:a"),
                ("allow.everyone.if.no.acl.found", is_open),
            ];
            let settings = AccessSettings::read(&Layers::of(values.into_iter()))
                .authorizer
                .unwrap();
            let allowed =
                [("a", "guarded"), ("b", "guarded"), ("b", "free")].map(|(user, name)| {
                    let action = Action {
                        operation: Operation::Read,
                        resource: Resource::Topic,
                        name,
                    };
                    authorize(&settings, &image.acls, &caller(user), action).allows()
                });
            assert_eq!(allowed, expected, "{is_open}");
        }
    }

    #[test]
    fn a_deny_acl_takes_precedence_and_implies_no_other_operation() {
        use Operation::{Describe, Read, Write};
        let from = |host: &str, name| Acl {
            host: host.to_owned(),
            ..acl(ALLOW, Write, LITERAL, name)
        };
        let image = image(&[
            acl(ALLOW, Read, LITERAL, "ab"),
            acl(DENY, Read, PREFIXED, "a"),
            from("::1", "x"),
            from("0:0:0:0:0:0:0:1", "y"),
        ]);
        let may = |user, operation, name| {
            let action = Action {
                operation,
                resource: Resource::Topic,
                name,
            };
            authorize(&authorizer(true), &image.acls, &caller(user), action).allows()
        };
        assert!(!may("a", Read, "ab") && may("a", Describe, "ab") && may("root", Read, "ab"));
        assert!(!may("b", Write, "ac") && may("b", Write, "free"));
        assert!(!may("a", Write, "x") && may("a", Write, "y") && !may("*", Write, "y"));
    }

    #[test]
    fn a_denied_range_takes_precedence_over_an_allowed_one() {
        let from = |permission, host: &str| Acl {
            host: host.to_owned(),
            ..acl(permission, Operation::Write, LITERAL, "x")
        };
        let image = image(&[
            from(ALLOW, "10.0.0.0/8"),
            from(DENY, "10.1.0.0/16"),
            from(ALLOW, "fd00::/8"),
            from(ALLOW, "11.0.0.0/99"),
        ]);
        let may = |address: &str| {
            let caller = Caller::new(Principal::named("a"), address.parse().unwrap());
            may_write_any_topic(&authorizer(false), &image.acls, &caller)
        };
        assert!(may("10.2.0.1") && may("::ffff:10.2.0.1") && may("fd00::1"));
        assert!(!may("10.1.0.1") && !may("::ffff:10.1.0.1") && !may("11.0.0.0"));
    }

    #[test]
    fn an_idempotent_producer_needs_write_on_a_topic_that_is_not_denied() {
        let may = |allowed: (i8, &str), denied: (i8, &str)| {
            let acls = [
                acl(ALLOW, Operation::Write, allowed.0, allowed.1),
                acl(DENY, Operation::All, denied.0, denied.1),
            ];
            may_write_any_topic(&authorizer(false), &image(&acls).acls, &caller("a"))
        };
        assert!(may((PREFIXED, "a"), (LITERAL, "a")) && may((PREFIXED, "a"), (PREFIXED, "ab")));
        assert!(!may((LITERAL, "a"), (LITERAL, "a")) && !may((PREFIXED, "ab"), (PREFIXED, "a")));
        assert!(!may((PREFIXED, "a"), (LITERAL, "*")));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn the_index_finds_the_same_acls_as_a_full_scan(
            patterns in prop::collection::vec((LITERAL..=PREFIXED, "[aä*]{1,3}"), 0..20),
            kept in 0..20_usize,
            name in "[aä*]{0,4}",
        ) {
            let acls: Vec<_> = patterns.iter().map(|(kind, name)| acl(ALLOW, Operation::All, *kind, name)).collect();
            let removal = |id| RemoveAccessControlEntryRecord { id: Uuid::from_u128(id) }.into();
            let left = after(&image(&acls), &(kept as u128..20).map(removal).collect::<Vec<_>>()).unwrap().acls;
            prop_assert_eq!(&left, &image(&acls[..kept.min(acls.len())]).acls);
            for acl in left.iter() {
                prop_assert_eq!(left.of_resource(Resource::Topic, &name).any(|found| found == acl), covers(acl, &name));
            }
        }
    }
}
