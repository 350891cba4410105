//! Validates and handles `AlterUserScramCredentials`. Pure.

use std::collections::BTreeMap;

use metadata::image::ClusterImage;
use metadata::records::MetadataRecord;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::metadata::{RemoveUserScramCredentialRecord, UserScramCredentialRecord};
use protocol::messages::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse,
    AlterUserScramCredentialsResult, ScramCredentialUpsertion,
};
use sasl::scram::{ITERATIONS, Scram};

use crate::Outcome;
use crate::configs::push_or_reject;
use crate::delegation_tokens::remove_owned;

/// 3.5-IV2. Older nodes cannot apply the records of SCRAM credentials.
const SCRAM_METADATA_VERSION: i16 = 11;
/// A metadata batch holds 8 MiB, and the other fields of the record take less than 64 KiB.
const SALT_BYTES_MAX: usize = (8 << 20) - (64 << 10);

pub fn alter_user_scram_credentials(
    image: &ClusterImage,
    request: &AlterUserScramCredentialsRequest,
) -> Outcome<AlterUserScramCredentialsResponse> {
    let mut altered: BTreeMap<&str, Result<Vec<MetadataRecord>, ApiError>> = BTreeMap::new();
    let deletions = request.deletions.iter().map(|deletion| {
        (
            deletion.name.as_str(),
            delete(image, &deletion.name, deletion.mechanism),
        )
    });
    let upsertions = request
        .upsertions
        .iter()
        .map(|upsertion| (upsertion.name.as_str(), upsert(upsertion)));
    for (user, change) in deletions.chain(upsertions) {
        let change = match altered.remove(user) {
            None => change,
            Some(Ok(_)) => Err(ApiError::new(
                ErrorCode::DuplicateResource,
                "A user credential cannot be altered twice in the same request",
            )),
            Some(Err(error)) => Err(error),
        };
        altered.insert(user, change);
    }
    let mut records = Vec::new();
    let mut results = Vec::new();
    for (user, change) in altered {
        let error = push_or_reject(&mut records, check_metadata_version(image).and(change));
        results.push(AlterUserScramCredentialsResult {
            user: user.to_owned(),
            error_code: error.code.code(),
            error_message: error.message,
        });
    }
    let response = AlterUserScramCredentialsResponse {
        results,
        ..Default::default()
    };
    // The tokens go first, because many need several batches. No limit applies, or they could prevent their owner's deletion.
    let mut all_records = remove_owned(image, deleted_users(image, &records));
    all_records.append(&mut records);
    (all_records, response)
}

/// The users whose last credential these records remove. A request changes at most one credential of each user.
fn deleted_users<'a>(
    image: &ClusterImage,
    records: &'a [MetadataRecord],
) -> impl Iterator<Item = &'a str> {
    records.iter().filter_map(|record| {
        let MetadataRecord::RemoveUserScramCredential(removal) = record else {
            return None;
        };
        let user = removal.name.as_str();
        let remains = |mechanism: i8| {
            mechanism != removal.mechanism && image.scram_credentials.get(user, mechanism).is_some()
        };
        (!remains(Scram::Sha256.code()) && !remains(Scram::Sha512.code())).then_some(user)
    })
}

fn check_metadata_version(image: &ClusterImage) -> Result<(), ApiError> {
    if image.metadata_version() < SCRAM_METADATA_VERSION {
        let text = "The current metadata.version does not support SCRAM";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, text));
    }
    Ok(())
}

fn delete(
    image: &ClusterImage,
    user: &str,
    mechanism: i8,
) -> Result<Vec<MetadataRecord>, ApiError> {
    check(user, mechanism)?;
    if image.scram_credentials.get(user, mechanism).is_none() {
        return Err(ApiError::new(
            ErrorCode::ResourceNotFound,
            "Attempt to delete a user credential that does not exist",
        ));
    }
    let name = user.to_owned();
    Ok(vec![
        RemoveUserScramCredentialRecord { name, mechanism }.into(),
    ])
}

/// Validates a credential and builds its record.
///
/// # Errors
/// The user name, mechanism, iteration count, salt or salted password is invalid.
pub fn upsert(upsertion: &ScramCredentialUpsertion) -> Result<Vec<MetadataRecord>, ApiError> {
    let mechanism = check(&upsertion.name, upsertion.mechanism)?;
    let unacceptable = |text: &str| Err(ApiError::new(ErrorCode::UnacceptableCredential, text));
    if upsertion.iterations < *ITERATIONS.start() {
        return unacceptable("Too few iterations");
    }
    if upsertion.iterations > *ITERATIONS.end() {
        return unacceptable("Too many iterations");
    }
    if upsertion.salted_password.is_empty() {
        // Kafka returns the same generic error
        return Err(ApiError::from(ErrorCode::UnknownServerError));
    }
    if upsertion.salt.len() > SALT_BYTES_MAX {
        let text = "The salt is too large for a metadata record";
        return Err(ApiError::new(ErrorCode::RecordListTooLarge, text));
    }
    let credential = mechanism.credential(
        &upsertion.salted_password,
        upsertion.salt.clone(),
        upsertion.iterations,
    );
    let record = UserScramCredentialRecord {
        name: upsertion.name.clone(),
        mechanism: upsertion.mechanism,
        salt: credential.salt,
        stored_key: credential.stored_key,
        server_key: credential.server_key,
        iterations: upsertion.iterations,
    };
    Ok(vec![record.into()])
}

fn check(user: &str, mechanism: i8) -> Result<Scram, ApiError> {
    if user.is_empty() {
        let text = "Username must not be empty";
        return Err(ApiError::new(ErrorCode::UnacceptableCredential, text));
    }
    Scram::from_code(mechanism).ok_or_else(|| {
        let text = "Unknown SCRAM mechanism";
        ApiError::new(ErrorCode::UnsupportedSaslMechanism, text)
    })
}
