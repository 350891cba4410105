//! The JAAS module and the Java classes that a mechanism is configured with. Shell: it may read the JAAS file.
//!
//! A class that is not Apache Kafka's own fails the startup, because skipping its checks could
//! admit clients that it would reject.

use anyhow::{Context as _, bail, ensure};
use config::listener_config::ListenerConfig;
use sasl::Mechanism;
use sasl::jaas::{self, Module};

use super::jaas_file;

const SETTING: &str = "sasl.jaas.config";
const FILE: &str = "millrace.jaas.file";
const SECTION: &str = "KafkaServer";
const CLIENT_SECTION: &str = "KafkaClient";
const PACKAGE: &str = "org.apache.kafka.common.security.";
const NO_JAVA: &str = "is a Java class; Millrace checks PLAIN users in the JAAS configuration, SCRAM users in the \
                       metadata and OAUTHBEARER tokens by JWKS";

/// The mechanism that a setting names.
pub(super) fn mechanism(setting: &str, name: &str) -> anyhow::Result<Mechanism> {
    Mechanism::named(name).with_context(|| {
        format!("{setting}: {name:?} is not one of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI")
    })
}

/// The login module with this process's own credentials.
pub(super) fn module(
    settings: &ListenerConfig<'_>,
    mechanism: Mechanism,
) -> anyhow::Result<Module> {
    let (name, class) = (mechanism.name(), mechanism.login_module());
    let first = modules(settings, mechanism)?.into_iter().next();
    first.with_context(|| format!("{FILE}: {name} needs the module {class}"))
}

/// The login modules of a mechanism: from its own setting, or else from the JAAS file, which may have none or several.
pub(super) fn modules(
    settings: &ListenerConfig<'_>,
    mechanism: Mechanism,
) -> anyhow::Result<Vec<Module>> {
    let (own, class) = (settings.own_name(SETTING), mechanism.login_module());
    let (name, mut modules) = match (settings.own(SETTING), settings.get(FILE)) {
        (Some(text), _) => (own.clone(), vec![jaas::setting(text).context(own)?]),
        (None, Some(path)) => {
            let name = format!("{FILE} = {path}");
            (
                name.clone(),
                section(path, settings.listener()).context(name)?,
            )
        }
        (None, None) if mechanism == Mechanism::Gssapi => bail!(no_kerberos_entry(settings)),
        (None, None) => bail!(
            "{} needs {own}, such as: {class} required;",
            mechanism.name()
        ),
    };
    let is_built_in =
        |class: &str| class.starts_with(PACKAGE) || class == Mechanism::Gssapi.login_module();
    if let Some(foreign) = modules.iter().find(|module| !is_built_in(&module.class)) {
        bail!("{name}: {} {NO_JAVA}", foreign.class);
    }
    modules.retain(|module| module.class == class);
    ensure!(
        !modules.is_empty() || settings.own(SETTING).is_none(),
        "{name}: {} needs the module {class}",
        mechanism.name()
    );
    ensure!(
        !modules.is_empty() || mechanism != Mechanism::Gssapi,
        no_kerberos_entry(settings)
    );
    Ok(modules)
}

/// Usually the mechanism was not meant to be GSSAPI at all.
fn no_kerberos_entry(settings: &ListenerConfig<'_>) -> String {
    let choice = match settings.listener() {
        "" => "sasl.mechanism",
        _ => {
            "sasl.enabled.mechanisms, sasl.mechanism.inter.broker.protocol and sasl.mechanism.controller.protocol"
        }
    };
    format!(
        "GSSAPI (Kerberos), the default SASL mechanism, has no {} entry in {} or in the JAAS file; add one, or name \
         another mechanism in {choice}",
        Mechanism::Gssapi.login_module(),
        settings.own_name(SETTING)
    )
}

/// Reads the JAAS section of a listener, or the client section if `listener` is empty, as it is for
/// a command-line tool.
fn section(path: &str, listener: &str) -> anyhow::Result<Vec<Module>> {
    if listener.is_empty() {
        let modules = jaas_file::section(path, &[CLIENT_SECTION])?;
        return modules.with_context(|| format!("has no section {CLIENT_SECTION}"));
    }
    let modules = jaas_file::section(path, &[&format!("{listener}.{SECTION}"), SECTION])?;
    modules.with_context(|| format!("has no section {SECTION}"))
}

/// Which of these classes of Apache Kafka a setting names, if it names any.
pub(super) fn class<'a>(
    settings: &ListenerConfig<'a>,
    name: &str,
    built_in: &[&str],
) -> anyhow::Result<Option<&'a str>> {
    let Some(class) = settings.get(name) else {
        return Ok(None);
    };
    let short = class
        .strip_prefix(PACKAGE)
        .and_then(|rest| rest.rsplit('.').next());
    ensure!(
        short.is_some_and(|short| built_in.contains(&short)),
        "{}: {class} {NO_JAVA}",
        settings.name_of(name)
    );
    Ok(short)
}
