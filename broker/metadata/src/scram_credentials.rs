//! The SCRAM credentials of the metadata image, and the `DescribeUserScramCredentials` response, which reveals
//! only mechanisms and iteration counts. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::{RemoveUserScramCredentialRecord, UserScramCredentialRecord};
use protocol::messages::{
    CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
};
use sasl::scram::Credential as ScramCredential;

use crate::buckets::BucketMap;
use crate::records::MetadataRecord;

/// By user, then by Kafka's number of the mechanism; a user without any is absent.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ScramCredentialsImage {
    users: BucketMap<Arc<str>, Arc<BTreeMap<i8, ScramCredential>>>,
}

impl ScramCredentialsImage {
    pub fn get(&self, user: &str, mechanism: i8) -> Option<&ScramCredential> {
        self.users.get(user)?.get(&mechanism)
    }

    pub fn has_user(&self, user: &str) -> bool {
        self.users.get(user).is_some()
    }

    pub(crate) fn set(&mut self, record: &UserScramCredentialRecord) {
        // The fields of a record share the buffer of the whole log segment or snapshot that it was read from.
        let credential = ScramCredential {
            salt: record.salt.to_vec().into(),
            stored_key: record.stored_key.to_vec().into(),
            server_key: record.server_key.to_vec().into(),
            iterations: record.iterations,
        };
        self.change(&record.name, |credentials| {
            credentials.insert(record.mechanism, credential);
        });
    }

    pub(crate) fn remove(&mut self, record: &RemoveUserScramCredentialRecord) {
        self.change(&record.name, |credentials| {
            credentials.remove(&record.mechanism);
        });
    }

    fn change(&mut self, user: &str, change: impl FnOnce(&mut BTreeMap<i8, ScramCredential>)) {
        let mut credentials = self.users.remove(user).unwrap_or_default();
        change(Arc::make_mut(&mut credentials));
        if !credentials.is_empty() {
            self.users.insert(user.into(), credentials);
        }
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = MetadataRecord> {
        self.users.sorted().flat_map(|(user, credentials)| {
            credentials.iter().map(|(mechanism, credential)| {
                UserScramCredentialRecord {
                    name: user.to_string(),
                    mechanism: *mechanism,
                    salt: credential.salt.clone(),
                    stored_key: credential.stored_key.clone(),
                    server_key: credential.server_key.clone(),
                    iterations: credential.iterations,
                }
                .into()
            })
        })
    }
}

/// An empty or null user list selects all users.
pub fn describe_user_scram_credentials(
    image: &ScramCredentialsImage,
    request: &DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let requested = request.users.as_deref().unwrap_or_default();
    let results = if requested.is_empty() {
        let all = image.users.sorted();
        all.map(|(user, credentials)| described(user, credentials))
            .collect()
    } else {
        let (mut named, mut repeated) = (BTreeSet::new(), BTreeSet::new());
        for user in requested {
            if !named.insert(user.name.as_str()) {
                repeated.insert(user.name.as_str());
            }
        }
        let result = |user: &str| {
            if repeated.contains(user) {
                return error_result(user, &duplicate_error(user));
            }
            match image.users.get(user) {
                Some(credentials) => described(user, credentials),
                None => error_result(user, &not_found_error(user)),
            }
        };
        named.iter().map(|user| result(user)).collect()
    };
    DescribeUserScramCredentialsResponse {
        results,
        ..Default::default()
    }
}

fn described(
    user: &str,
    credentials: &BTreeMap<i8, ScramCredential>,
) -> DescribeUserScramCredentialsResult {
    let infos = credentials
        .iter()
        .map(|(mechanism, credential)| CredentialInfo {
            mechanism: *mechanism,
            iterations: credential.iterations,
        });
    DescribeUserScramCredentialsResult {
        user: user.to_owned(),
        credential_infos: infos.collect(),
        ..Default::default()
    }
}

fn error_result(user: &str, error: &ApiError) -> DescribeUserScramCredentialsResult {
    DescribeUserScramCredentialsResult {
        user: user.to_owned(),
        error_code: error.code.code(),
        error_message: error.message.clone(),
        ..Default::default()
    }
}

fn duplicate_error(user: &str) -> ApiError {
    let text = "Cannot describe SCRAM credentials for the same user twice in a single request";
    ApiError::new(ErrorCode::DuplicateResource, format!("{text}: {user}"))
}

fn not_found_error(user: &str) -> ApiError {
    let text = format!("Attempt to describe a user credential that does not exist: {user}");
    ApiError::new(ErrorCode::ResourceNotFound, text)
}
