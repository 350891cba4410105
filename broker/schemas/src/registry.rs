//! Fetches schemas and their references over Confluent's REST API. Shell.

use std::io::Read as _;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use config::client_properties::Properties;
use config::layers::Layers;
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use runtime::clock;
use sasl::Secret;
use security::http_client;
use serde::Deserialize;
use ureq::Agent;
use ureq::http::{StatusCode, Uri};

use crate::decoding::DecodeError;
use crate::schema::{Reference, Source};
use crate::subject::in_context_of;

const PREFIX: &str = "schema.registry.";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// Limits for a schema together with its references.
const SCHEMA_TIMEOUT: Duration = Duration::from_secs(10);
const SCHEMA_BYTES_MAX: usize = 2 << 20;
const REFERENCES_MAX: usize = 100;
/// The properties that Confluent Cloud needs with a bearer token, and their headers.
const HEADERS: [(&str, &str); 2] = [
    ("bearer.auth.logical.cluster", "target-sr-cluster"),
    ("bearer.auth.identity.pool.id", "Confluent-Identity-Pool-Id"),
];

/// A client of a schema registry. It only reads.
#[derive(Debug)]
pub struct Registry {
    agent: Agent,
    /// Tried in order.
    servers: Vec<Server>,
    headers: Vec<(&'static str, String)>,
}

#[derive(Debug)]
struct Server {
    /// Without credentials and without a slash at the end.
    url: String,
    authorization: Option<Secret>,
}

pub(crate) enum FetchError {
    /// Other schemas would fail too.
    Unavailable(DecodeError),
    Schema(DecodeError),
}

#[derive(Deserialize)]
struct SchemaResponse {
    schema: String,
    /// Absent for Avro.
    #[serde(rename = "schemaType")]
    format: Option<String>,
    references: Option<Vec<ReferenceResponse>>,
    /// With its context. Older registries omit it.
    subject: Option<String>,
}

#[derive(Deserialize)]
struct ReferenceResponse {
    name: String,
    subject: String,
    version: i32,
}

impl Registry {
    /// Reads the properties of Confluent's clients: `schema.registry.url`, `basic.auth.user.info` or `bearer.auth.*`
    /// (with or without the prefix `schema.registry.`), and `schema.registry.ssl.truststore.*`. `None` without a URL.
    ///
    /// # Errors
    /// The error names the invalid property.
    pub fn new(properties: &Properties) -> anyhow::Result<Option<Self>> {
        let urls = properties
            .get("schema.registry.url")
            .map_or("", String::as_str);
        let urls = urls.split(',').map(str::trim).filter(|url| !url.is_empty());
        let authorization = authorization(properties);
        let servers = urls.map(|url| Server::new(url, authorization.as_ref()));
        let servers: Vec<_> = servers
            .collect::<anyhow::Result<_>>()
            .context("schema.registry.url")?;
        if servers.is_empty() {
            return Ok(None);
        }
        for name in HEADERS
            .map(|(name, _)| name)
            .into_iter()
            .chain(["bearer.auth.token"])
        {
            let value = property(properties, name).unwrap_or_default();
            ensure!(
                !value.contains(char::is_control),
                "{name} contains a line break or another control character"
            );
        }
        let own = properties
            .iter()
            .filter_map(|(name, value)| Some((name.strip_prefix(PREFIX)?, value.as_str())));
        ensure!(
            !own.clone()
                .any(|(name, _)| name.starts_with("ssl.keystore.")),
            "schema.registry.ssl.keystore.*: client certificates for the schema registry are not supported"
        );
        let config =
            http_client::config(&Layers::of(own)).context("schema.registry.ssl.truststore.*")?;
        let config = config
            .timeout_global(Some(REQUEST_TIMEOUT))
            .http_status_as_error(false)
            .max_redirects(0);
        let headers = HEADERS
            .into_iter()
            .filter_map(|(name, header)| Some((header, property(properties, name)?.to_owned())));
        Ok(Some(Self {
            agent: config.build().new_agent(),
            servers,
            headers: headers.collect(),
        }))
    }

    pub(crate) fn fetch(&self, subject: &str, id: i32) -> Result<Source, FetchError> {
        let mut fetch = Fetch {
            registry: self,
            id,
            deadline: clock::monotonic() + SCHEMA_TIMEOUT,
            bytes: 0,
            seen: Vec::new(),
            references: Vec::new(),
        };
        let root = fetch.root(subject)?;
        fetch.add_references(&root, root.subject.as_deref().unwrap_or_default())?;
        Ok(Source {
            format: root.format.unwrap_or_else(|| "AVRO".to_owned()),
            text: root.schema,
            references: fetch.references,
        })
    }

    /// The response of the first server that is available.
    fn get(&self, path: &str) -> Result<(StatusCode, Vec<u8>), FetchError> {
        let mut failures = Vec::new();
        for server in &self.servers {
            match server.get(self, path) {
                Ok(response) => return Ok(response),
                Err(error) => failures.push(format!("{}: {error}", server.url)),
            }
        }
        Err(unavailable(&failures.join("; ")))
    }
}

/// The requests for one schema.
struct Fetch<'a> {
    registry: &'a Registry,
    id: i32,
    deadline: Duration,
    bytes: usize,
    /// The names of references. As in the registry, the first version that is met of a name applies everywhere.
    seen: Vec<String>,
    references: Vec<Reference>,
}

impl Fetch<'_> {
    fn root(&mut self, subject: &str) -> Result<SchemaResponse, FetchError> {
        let (path, what) = (
            format!("/schemas/ids/{}", self.id),
            format!("schema {}", self.id),
        );
        let subject = utf8_percent_encode(subject, NON_ALPHANUMERIC);
        // A producer may name its subjects otherwise, and some registries then do not find the id.
        self.find(&format!("{path}?subject={subject}"), &what)?
            .map_or_else(|| self.require(&path, &what), Ok)
    }

    fn add_references(
        &mut self,
        parent: &SchemaResponse,
        parent_subject: &str,
    ) -> Result<(), FetchError> {
        for reference in parent.references.iter().flatten() {
            let ReferenceResponse {
                name,
                subject,
                version,
            } = reference;
            if self.seen.contains(name) {
                continue;
            }
            self.seen.push(name.clone());
            if self.seen.len() > REFERENCES_MAX {
                return Err(schema_error(format!(
                    "schema {} has more than {REFERENCES_MAX} references",
                    self.id
                )));
            }
            let subject = in_context_of(parent_subject, subject);
            // A record outlives the soft deletion of its schema.
            let path = format!(
                "/subjects/{}/versions/{version}?deleted=true",
                utf8_percent_encode(&subject, NON_ALPHANUMERIC)
            );
            let what = format!(
                "version {version} of {subject:?}, to which schema {} refers",
                self.id
            );
            let response = self.require(&path, &what)?;
            self.add_references(&response, &subject)?;
            self.references.push(Reference {
                name: name.clone(),
                text: response.schema,
            });
        }
        Ok(())
    }

    fn require(&mut self, path: &str, what: &str) -> Result<SchemaResponse, FetchError> {
        self.find(path, what)?
            .ok_or_else(|| schema_error(format!("the schema registry does not have {what}")))
    }

    /// `None` if the registry does not have it.
    fn find(&mut self, path: &str, what: &str) -> Result<Option<SchemaResponse>, FetchError> {
        if clock::monotonic() > self.deadline {
            return Err(unavailable(&format!("timeout while fetching {what}")));
        }
        let (status, body) = self.registry.get(path)?;
        self.bytes += body.len();
        if self.bytes > SCHEMA_BYTES_MAX {
            return Err(schema_error(format!(
                "schema {} exceeds {} MiB",
                self.id,
                SCHEMA_BYTES_MAX >> 20
            )));
        }
        match status {
            StatusCode::OK => serde_json::from_slice(&body).map(Some).map_err(|_| {
                schema_error(format!(
                    "the response for {what} is not a schema; check the URL of the schema registry"
                ))
            }),
            StatusCode::NOT_FOUND => Ok(None),
            _ => Err(schema_error(format!(
                "the schema registry returned {status} for {what}"
            ))),
        }
    }
}

impl Server {
    /// Credentials in the URL take precedence. No error repeats the URL, because of them.
    fn new(url: &str, authorization: Option<&Secret>) -> anyhow::Result<Self> {
        let uri: Uri = url.parse().context("not a valid URL")?;
        let (Some(scheme @ ("http" | "https")), Some(authority)) =
            (uri.scheme_str(), uri.authority())
        else {
            bail!("expected http://HOST:PORT or https://HOST:PORT");
        };
        let (authorization, address) = match authority.as_str().rsplit_once('@') {
            Some((user_info, address)) => (
                Some(basic(&percent_decode_str(user_info).decode_utf8_lossy())),
                address,
            ),
            None => (authorization.cloned(), authority.as_str()),
        };
        Ok(Self {
            url: format!("{scheme}://{address}{}", uri.path().trim_end_matches('/')),
            authorization,
        })
    }

    fn get(&self, registry: &Registry, path: &str) -> anyhow::Result<(StatusCode, Vec<u8>)> {
        let mut request = registry.agent.get(format!("{}{path}", self.url)).header(
            "Accept",
            "application/vnd.schemaregistry.v1+json, application/json",
        );
        if let Some(authorization) = &self.authorization {
            request = request.header("Authorization", authorization.expose());
        }
        for (name, value) in &registry.headers {
            request = request.header(*name, value);
        }
        let response = match request.call() {
            Err(ureq::Error::Timeout(_)) => {
                bail!("no response within {} s", REQUEST_TIMEOUT.as_secs())
            }
            response => response?,
        };
        let status = response.status();
        let affects_all_schemas = status.is_server_error()
            || status.is_redirection()
            || [StatusCode::UNAUTHORIZED, StatusCode::TOO_MANY_REQUESTS].contains(&status);
        ensure!(!affects_all_schemas, "{status}");
        let mut body = Vec::new();
        let reader = response.into_body().into_reader();
        reader
            .take(SCHEMA_BYTES_MAX as u64 + 1)
            .read_to_end(&mut body)?;
        Ok((status, body))
    }
}

/// With or without the prefix.
fn property<'a>(properties: &'a Properties, name: &str) -> Option<&'a str> {
    let value = properties
        .get(&format!("{PREFIX}{name}"))
        .or_else(|| properties.get(name));
    value.map(String::as_str).filter(|value| !value.is_empty())
}

fn authorization(properties: &Properties) -> Option<Secret> {
    let token = property(properties, "bearer.auth.token");
    let bearer = token.map(|token| Secret::new(format!("Bearer {token}")));
    bearer.or_else(|| property(properties, "basic.auth.user.info").map(basic))
}

fn basic(user_info: &str) -> Secret {
    Secret::new(format!("Basic {}", STANDARD.encode(user_info)))
}

fn unavailable(reason: &str) -> FetchError {
    FetchError::Unavailable(DecodeError::new(format!(
        "the schema registry is unavailable: {reason}"
    )))
}

fn schema_error(reason: String) -> FetchError {
    FetchError::Schema(DecodeError::new(reason))
}
