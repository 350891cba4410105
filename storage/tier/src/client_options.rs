//! The options of a cloud's client, from the plugin's settings and the environment. Settings win. Pure.

use std::collections::BTreeMap;

use crate::settings::{Backend, PATH_STYLE, Settings};

/// Environment variables by name.
pub(crate) type Variables = BTreeMap<String, String>;

/// For a setting, the prefixes of the variables that would override it, be mixed with it, or be unused.
const OVERRIDDEN: &[(&str, &[&str])] = &[
    ("storage.s3.endpoint.url", &["AWS_S3_EXPRESS"]),
    (
        "storage.aws.access.key.id",
        &[
            "AWS_SESSION_TOKEN",
            "AWS_TOKEN",
            "AWS_SKIP_SIGNATURE",
            "AWS_CONTAINER_",
            "AWS_ENDPOINT_URL_STS",
            "AWS_METADATA_",
            "AWS_WEB_IDENTITY_",
        ],
    ),
    ("storage.gcs.credentials.json", GOOGLE_CREDENTIALS),
    ("storage.gcs.credentials.path", GOOGLE_CREDENTIALS),
    (
        "storage.azure.endpoint.url",
        &["AZURE_STORAGE_USE_EMULATOR"],
    ),
    ("storage.azure.account.key", AZURE_CREDENTIALS),
    ("storage.azure.sas.token", AZURE_CREDENTIALS),
];
const GOOGLE_CREDENTIALS: &[&str] = &[
    "SERVICE_ACCOUNT",
    "GOOGLE_SERVICE_ACCOUNT",
    "GOOGLE_APPLICATION_CREDENTIALS",
    "GOOGLE_BEARER_TOKEN",
    "GOOGLE_SKIP_SIGNATURE",
    "GCE_METADATA_",
];
const AZURE_CREDENTIALS: &[&str] = &[
    "AZURE_SKIP_SIGNATURE",
    "AZURE_AUTHORITY_HOST",
    "AZURE_MSI_",
    "IDENTITY_",
];

/// The client requires an account name, but does not use it with an endpoint and a SAS token.
const UNUSED_ACCOUNT: &str = "unused";

/// Names and values; a later one replaces an earlier one. Variables that the client does not know are among them.
/// The caller has removed the overridden variables.
pub(crate) fn options(
    backend: Backend,
    settings: &Settings,
    variables: &Variables,
) -> Vec<(String, String)> {
    let mut options = from_variables(backend, variables);
    let mut set = |key: &str, value: &str| options.push((key.to_owned(), value.to_owned()));
    for (name, key) in backend.settings() {
        if let (Some(key), Some(value)) = (key, settings.get(*name)) {
            let value = value.trim();
            set(key, value);
            if value.starts_with("http://") {
                set("allow_http", "true");
            }
        }
    }
    let has = |name: &str| settings.contains_key(name);
    match backend {
        Backend::S3 => {
            let is_path_style = |value: &String| value.eq_ignore_ascii_case("true");
            if settings.get(PATH_STYLE).is_some_and(is_path_style) {
                set("virtual_hosted_style_request", "false");
            }
            use_chinese_domain(settings, variables, set);
        }
        Backend::Azure if has("storage.azure.account.key") => set("credential_type", "access_key"),
        Backend::Azure if has("storage.azure.sas.token") => {
            set("credential_type", "sas_token");
            if has("storage.azure.endpoint.url") && !has("storage.azure.account.name") {
                set("account_name", UNUSED_ACCOUNT);
            }
        }
        Backend::Azure | Backend::Google | Backend::Directory => {}
    }
    options
}

/// The setting or variable from which an option comes.
pub(crate) fn source_of(backend: Backend, settings: &Settings, option: &str) -> String {
    let mut given = backend
        .settings()
        .iter()
        .filter(|(name, _)| settings.contains_key(*name));
    given.find(|(_, key)| *key == Some(option)).map_or_else(
        || option.to_ascii_uppercase(),
        |(name, _)| format!("rsm.config.{name}"),
    )
}

pub(crate) fn is_overridden(settings: &Settings, variable: &str) -> bool {
    OVERRIDDEN.iter().any(|(setting, prefixes)| {
        settings.contains_key(*setting) && prefixes.iter().any(|start| variable.starts_with(start))
    })
}

fn from_variables(backend: Backend, variables: &Variables) -> Vec<(String, String)> {
    let (prefix, unprefixed) = match backend {
        Backend::S3 => ("AWS_", None),
        Backend::Google => ("GOOGLE_", Some("SERVICE_ACCOUNT")),
        Backend::Azure => ("AZURE_", Some("IDENTITY_ENDPOINT")),
        Backend::Directory => return Vec::new(),
    };
    unprefixed
        .and_then(|name| variables.get_key_value(name))
        .into_iter()
        .chain(
            variables
                .iter()
                .filter(|(name, _)| name.starts_with(prefix)),
        )
        .map(|(name, value)| (name.to_ascii_lowercase(), value.clone()))
        .collect()
}

/// The client's default endpoints are below `amazonaws.com` for every region.
fn use_chinese_domain(settings: &Settings, variables: &Variables, mut set: impl FnMut(&str, &str)) {
    let region = settings
        .get("storage.s3.region")
        .or_else(|| variables.get("AWS_REGION"))
        .or_else(|| variables.get("AWS_DEFAULT_REGION"));
    let Some(region) = region.filter(|region| region.starts_with("cn-")) else {
        return;
    };
    let has_endpoint = settings.contains_key("storage.s3.endpoint.url")
        || ["AWS_ENDPOINT", "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3"]
            .into_iter()
            .any(|name| variables.contains_key(name));
    if !has_endpoint {
        set("endpoint", &format!("https://s3.{region}.amazonaws.com.cn"));
        set("virtual_hosted_style_request", "false");
    }
    if !variables.contains_key("AWS_ENDPOINT_URL_STS") {
        let sts = format!("https://sts.{region}.amazonaws.com.cn");
        set("endpoint_url_sts", &sts);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoint(region: &str, variables: &[(&str, &str)]) -> Option<String> {
        let settings = Settings::from([("storage.s3.region".to_owned(), region.to_owned())]);
        let variables = variables
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        options(Backend::S3, &settings, &variables)
            .into_iter()
            .rfind(|(key, _)| key.ends_with("endpoint"))
            .map(|(_, value)| value)
    }

    #[test]
    fn chinese_regions_have_their_own_domain() {
        assert_eq!(
            endpoint("cn-north-1", &[]).unwrap(),
            "https://s3.cn-north-1.amazonaws.com.cn"
        );
        assert_eq!(endpoint("eu-west-1", &[("AWS_REGION", "cn-north-1")]), None);
        assert_eq!(
            endpoint("cn-north-1", &[("AWS_ENDPOINT", "http://127.0.0.1")]).unwrap(),
            "http://127.0.0.1"
        );
    }
}
