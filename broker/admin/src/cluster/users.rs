//! Describes and changes SCRAM credentials. Shell.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use bytes::Bytes;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest, ScramCredentialDeletion,
    ScramCredentialUpsertion, UserName,
};
use sasl::scram::{self, Scram};

use crate::cluster::error::check_with_message;
use crate::cluster::{ANY, Cluster};

/// The mechanisms of each user, with their iteration counts.
pub(crate) type ScramUsers = BTreeMap<String, Vec<(Scram, i32)>>;

impl Cluster {
    /// Describes one user, or all. A user without credentials is left out.
    pub fn scram_users(&mut self, user: Option<&str>) -> Result<ScramUsers> {
        let users = user.map(|name| {
            vec![UserName {
                name: name.to_owned(),
            }]
        });
        let response = self.call(ANY, &DescribeUserScramCredentialsRequest { users })?;
        check_with_message(response.error_code, response.error_message)?;
        let mut users = ScramUsers::new();
        for result in response.results {
            if result.error_code == ErrorCode::ResourceNotFound.code() {
                continue;
            }
            check_with_message(result.error_code, result.error_message)?;
            let credentials = result.credential_infos.iter();
            let credentials = credentials
                .filter_map(|info| Some((Scram::from_code(info.mechanism)?, info.iterations)));
            users.insert(result.user, credentials.collect());
        }
        Ok(users)
    }

    /// Creates or replaces a credential. The password itself is not sent.
    pub fn set_scram_credential(
        &mut self,
        user: &str,
        scram: Scram,
        password: &str,
        iterations: i32,
    ) -> Result<()> {
        ensure!(
            scram::ITERATIONS.contains(&iterations),
            "the iteration count must be in {:?}",
            scram::ITERATIONS
        );
        let salt = Bytes::from(scram::nonce());
        let upsertion = ScramCredentialUpsertion {
            name: user.to_owned(),
            mechanism: scram.code(),
            iterations,
            salted_password: scram.salted_password(password, &salt, iterations),
            salt,
        };
        self.alter_scram_credentials(&AlterUserScramCredentialsRequest {
            upsertions: vec![upsertion],
            deletions: Vec::new(),
        })
    }

    pub fn delete_scram_credential(&mut self, user: &str, scram: Scram) -> Result<()> {
        let deletion = ScramCredentialDeletion {
            name: user.to_owned(),
            mechanism: scram.code(),
        };
        self.alter_scram_credentials(&AlterUserScramCredentialsRequest {
            upsertions: Vec::new(),
            deletions: vec![deletion],
        })
    }

    /// A request may name a user only once, so each change has its own.
    fn alter_scram_credentials(
        &mut self,
        request: &AlterUserScramCredentialsRequest,
    ) -> Result<()> {
        let mut results = self.call(ANY, request)?.results.into_iter();
        results.try_for_each(|result| check_with_message(result.error_code, result.error_message))
    }
}
