//! The HTTP transport of a cloud's client. It bounds and validates each response before the client reads it. Shell.

use std::fs;
use std::pin::Pin;

use anyhow::{Context as _, Result, anyhow};
use http::header::{AUTHORIZATION, RANGE};
use http::{HeaderValue, Uri};
use http_body_util::{BodyExt as _, Limited};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    ReqwestConnector,
};

use crate::client_options::Variables;
use crate::layout::CHUNK_BYTES;
use crate::response_checks;

const CONTAINER_URL: &str = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
const CONTAINER_TOKEN: &str = "AWS_CONTAINER_AUTHORIZATION_TOKEN";
const CONTAINER_TOKEN_FILE: &str = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE";

/// Authorizes the requests for a container's credentials. The client takes the token only from a file, and panics if that
/// ends with a line break.
#[derive(Debug, Clone)]
pub(crate) struct ContainerToken {
    url: Uri,
    file: Option<String>,
    fixed: Option<HeaderValue>,
}

impl ContainerToken {
    /// Leaves an empty file to the client, which ignores the URL without one.
    pub(crate) fn take(variables: &mut Variables) -> Result<Option<Self>> {
        let Some(url) = variables.get(CONTAINER_URL) else {
            return Ok(None);
        };
        let fixed = variables
            .get(CONTAINER_TOKEN)
            .map(|token| secret_header(token));
        Ok(Some(Self {
            url: url.parse().context(CONTAINER_URL)?,
            fixed: fixed.transpose().context(CONTAINER_TOKEN)?,
            file: variables.insert(CONTAINER_TOKEN_FILE.to_owned(), "/dev/null".to_owned()),
        }))
    }

    /// Tokens expire, so the file is read for each request.
    fn authorize(&self, request: &mut HttpRequest) -> Result<()> {
        let read = |file| secret_header(fs::read_to_string(file)?.trim());
        let of_file = self
            .file
            .as_ref()
            .map(read)
            .transpose()
            .context(CONTAINER_TOKEN_FILE)?;
        match of_file.or_else(|| self.fixed.clone()) {
            Some(token) => request.headers_mut().insert(AUTHORIZATION, token),
            None => request.headers_mut().remove(AUTHORIZATION),
        };
        Ok(())
    }
}

fn secret_header(text: &str) -> Result<HeaderValue> {
    let mut value = HeaderValue::from_str(text)?;
    value.set_sensitive(true);
    Ok(value)
}

#[derive(Debug)]
pub(crate) struct CheckedConnector(pub(crate) Option<ContainerToken>);

impl HttpConnector for CheckedConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(CheckedClient {
            client: ReqwestConnector::default().connect(options)?,
            container: self.0.clone(),
        }))
    }
}

#[derive(Debug)]
struct CheckedClient {
    client: HttpClient,
    container: Option<ContainerToken>,
}

impl CheckedClient {
    async fn execute(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (url, reads_object) = (request.uri().clone(), request.headers().contains_key(RANGE));
        if let Some(container) = self
            .container
            .as_ref()
            .filter(|container| container.url == url)
        {
            container
                .authorize(&mut request)
                .map_err(|error| final_error(&error))?;
        }
        let (head, body) = self.client.execute(request).await?.into_parts();
        // The client would allocate whatever length the response announces.
        let body = Limited::new(body, CHUNK_BYTES)
            .collect()
            .await
            .map_err(|error| match error.downcast() {
                Ok(interrupted) => {
                    HttpError::new::<HttpError>(HttpErrorKind::Interrupted, *interrupted)
                }
                Err(_) => final_error(&anyhow!("the response is longer than {CHUNK_BYTES} bytes")),
            })?;
        let body = body.to_bytes();
        if head.status.is_success() && !reads_object {
            let checked = response_checks::check(&url, &String::from_utf8_lossy(&body));
            checked.map_err(|error| final_error(&error.context("invalid response")))?;
        }
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

impl HttpService for CheckedClient {
    fn call<'this, 'future>(
        &'this self,
        request: HttpRequest,
    ) -> Pin<Box<dyn Future<Output = Result<HttpResponse, HttpError>> + Send + 'future>>
    where
        'this: 'future,
        Self: 'future,
    {
        Box::pin(self.execute(request))
    }
}

/// The client does not retry this error.
fn final_error(error: &anyhow::Error) -> HttpError {
    HttpError::new_boxed(HttpErrorKind::Decode, format!("{error:#}").into())
}
