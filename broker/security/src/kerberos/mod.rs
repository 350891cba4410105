//! Kerberos as the settings and a `Krb5LoginModule` entry configure it. Shell: it reads keytabs and `krb5.conf`.

mod short_names;

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::{env, fs, process};

use anyhow::{Context as _, anyhow, bail, ensure};
use config::listener_config::ListenerConfig;
use gssapi::{Acceptor, Initiator, Keytab, TicketSource};
use host::host_name;
use runtime::clock;
use sasl::jaas::Module;

use self::short_names::ShortNames;

const RULES: &str = "sasl.kerberos.principal.to.local.rules";
const SERVICE_NAME: &str = "sasl.kerberos.service.name";
const FILE_PREFIX: &str = "FILE:";
const DEFAULT_REPLAY_CACHE_DIRECTORY: &str = "/var/tmp";

/// How a listener authenticates clients by GSSAPI.
#[derive(Debug)]
pub struct KerberosServer {
    pub(crate) acceptor: Arc<Acceptor>,
    short_names: ShortNames,
}

impl KerberosServer {
    /// # Errors
    /// Names the rule, the option or the keytab that is wrong.
    pub(crate) fn load(settings: &ListenerConfig<'_>, module: &Module) -> anyhow::Result<Self> {
        let keytab = keytab(module)?;
        let default_realm = gssapi::default_realm()?;
        if default_realm.is_none() && settings.list(RULES).any(|rule| rule == "DEFAULT") {
            tracing::warn!(
                listener = settings.listener(),
                "the Kerberos rule DEFAULT matches no principal: krb5.conf is missing or has no default_realm"
            );
        }
        warn_of_unwritable_replay_cache(settings.listener());
        Self::new(settings, Arc::new(Acceptor::new(keytab)?), default_realm)
    }

    /// For a running node, which keeps its principal.
    ///
    /// # Errors
    /// Names the invalid rule.
    pub(crate) fn with_current_rules(&self, settings: &ListenerConfig<'_>) -> anyhow::Result<Self> {
        Self::new(
            settings,
            Arc::clone(&self.acceptor),
            self.short_names.default_realm.clone(),
        )
    }

    fn new(
        settings: &ListenerConfig<'_>,
        acceptor: Arc<Acceptor>,
        default_realm: Option<String>,
    ) -> anyhow::Result<Self> {
        let short_names = ShortNames::parse(settings.list(RULES), default_realm)
            .map_err(|reason| anyhow!("{}: {reason}", settings.name_of(RULES)))?;
        Ok(Self {
            acceptor,
            short_names,
        })
    }

    /// # Errors
    /// Why the principal has no short name, for the log.
    pub(crate) fn short_name(&self, principal: &str) -> Result<String, String> {
        let short_name = self.short_names.apply(principal);
        short_name.map_err(|reason| format!("{RULES} gives {principal} no short name: {reason}"))
    }

    /// Clients request a ticket for the host that they connect to. Of an address, that depends on their reverse lookup.
    pub(crate) fn warn_of_other_host(&self, listener: &str, advertised_host: &str) {
        let principal = self.acceptor.principal();
        let host = principal.split(['/', '@']).nth(1).unwrap_or_default();
        let is_name = !advertised_host.is_empty() && advertised_host.parse::<IpAddr>().is_err();
        if is_name && !host.eq_ignore_ascii_case(advertised_host) {
            tracing::warn!(
                listener,
                principal,
                advertised_host,
                "the Kerberos principal is not for the advertised host; clients request tickets for that host"
            );
        }
    }
}

/// The library opens its replay cache only for the first valid ticket, and Kafka needs none. It is not an error, because
/// `default_rcache_name` in `krb5.conf` may name another place.
fn warn_of_unwritable_replay_cache(listener: &str) {
    let first_set = |names: [&str; 2]| names.into_iter().find_map(env::var_os);
    if first_set(["KRB5RCACHENAME", "KRB5RCACHETYPE"]).is_some() {
        return;
    }
    let directory = first_set(["KRB5RCACHEDIR", "TMPDIR"]);
    let directory = directory.unwrap_or_else(|| DEFAULT_REPLAY_CACHE_DIRECTORY.into());
    let name = format!(".millrace-{}-{}", process::id(), clock::now_ms());
    let probe = Path::new(&directory).join(name);
    if let Err(error) = fs::File::create_new(&probe).and_then(|_| fs::remove_file(&probe)) {
        tracing::warn!(
            listener,
            ?directory,
            %error,
            "the directory of the Kerberos replay cache is not writable, so GSSAPI authentication will fail; set KRB5RCACHEDIR"
        );
    }
}

/// How this process authenticates to brokers and controllers. It does not contact the KDC yet.
///
/// # Errors
/// Names the setting, the option or the keytab that is wrong.
pub(crate) fn initiator(
    settings: &ListenerConfig<'_>,
    module: &Module,
) -> anyhow::Result<Initiator> {
    let service = service_name(settings, module)?;
    let source = match keytab(module) {
        Ok(keytab) => TicketSource::Keytab(keytab),
        Err(_) if is_enabled(module, "useTicketCache") => TicketSource::Cache {
            principal: module.option("principal").map(str::to_owned),
            path: module.option("ticketCache").map(str::to_owned),
        },
        Err(error) if is_enabled(module, "useKeyTab") => return Err(error),
        Err(_) => bail!("Krb5LoginModule needs useKeyTab=true or useTicketCache=true"),
    };
    Ok(Initiator::new(source, service, host_name::of_peer)?)
}

fn service_name<'a>(settings: &ListenerConfig<'a>, module: &'a Module) -> anyhow::Result<&'a str> {
    match (module.option("serviceName"), settings.get(SERVICE_NAME)) {
        (Some(option), Some(setting)) if option != setting => bail!(
            "{} is {setting}, but the serviceName of Krb5LoginModule is {option}",
            settings.name_of(SERVICE_NAME)
        ),
        (option, setting) => option.or(setting).with_context(|| {
            format!("GSSAPI needs {SERVICE_NAME}, the first component of the brokers' principals, such as kafka")
        }),
    }
}

/// Checks that the file has a key for the principal.
fn keytab(module: &Module) -> anyhow::Result<Keytab> {
    ensure!(
        is_enabled(module, "useKeyTab"),
        "Krb5LoginModule needs useKeyTab=true"
    );
    let option = |name: &str| {
        let value = module.option(name);
        value.with_context(|| format!("Krb5LoginModule has no option {name}"))
    };
    let (principal, location) = (option("principal")?, option("keyTab")?);
    let path = match location.split_at_checked(FILE_PREFIX.len()) {
        Some((prefix, path)) if prefix.eq_ignore_ascii_case(FILE_PREFIX) => path,
        Some(_) | None => location,
    };
    let keytab = Keytab {
        principal: principal.to_owned(),
        path: path.to_owned(),
    };
    keytab
        .check()
        .with_context(|| format!("cannot use the keytab {path} for the principal {principal}"))?;
    Ok(keytab)
}

fn is_enabled(module: &Module, option: &str) -> bool {
    let value = module.option(option);
    value.is_some_and(|value| value.eq_ignore_ascii_case("true"))
}
