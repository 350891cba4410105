//! Builds the response to a request that describes groups of any one type. Shell.

use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;
use protocol::messages::{
    consumer_group_describe_response, describe_groups_response, share_group_describe_response,
    streams_group_describe_response,
};

use crate::api::common::chunked_response::ChunkedListResponse;
use crate::api::common::error_codes::ErrorCodes;
use crate::api::{Call, CloseReason, Outcome};

/// The cost of describing one group, in entries of long work.
pub(crate) const ENTRIES_PER_GROUP: usize = 10;

/// The fields that the `DescribedGroup` of every such response has.
pub(crate) trait GroupDescription: Default {
    fn has_error(&self) -> bool;
    fn set_group_id(&mut self, group_id: String);
    fn set_authorized_operations(&mut self, operations: i32);
    fn set_error(&mut self, error: ApiError);
}

macro_rules! group_description {
    ($group:ty, $message_of:path) => {
        impl GroupDescription for $group {
            fn has_error(&self) -> bool {
                self.error_code != ErrorCode::None.code()
            }

            fn set_group_id(&mut self, group_id: String) {
                self.group_id = group_id;
            }

            fn set_authorized_operations(&mut self, operations: i32) {
                self.authorized_operations = operations;
            }

            fn set_error(&mut self, error: ApiError) {
                self.error_code = error.code.code();
                self.error_message = $message_of(error);
            }
        }
    };
}

group_description!(
    describe_groups_response::DescribedGroup,
    ApiError::custom_message
);
group_description!(
    consumer_group_describe_response::DescribedGroup,
    ApiError::custom_message
);
group_description!(share_group_describe_response::DescribedGroup, share_message);
group_description!(
    streams_group_describe_response::DescribedGroup,
    ApiError::custom_message
);

/// For a share group, Kafka also returns the default message of a coordinator's error.
fn share_message(error: ApiError) -> Option<String> {
    let of_broker = [
        ErrorCode::GroupAuthorizationFailed,
        ErrorCode::UnsupportedVersion,
    ];
    (!of_broker.contains(&error.code)).then(|| error.message_or_default())
}

/// Describes the groups one after another. A group that cannot be described has only its id and its error.
/// `response_of` returns the response that lists one group.
pub(crate) async fn describe_all<G: GroupDescription, M: ErrorCodes>(
    call: &Call,
    group_ids: Vec<String>,
    include_authorized_operations: bool,
    describe_one: impl AsyncFn(&Call, &str) -> Result<G, ApiError>,
    response_of: impl Fn(G) -> M,
) -> Result<Outcome, CloseReason> {
    let mut response = ChunkedListResponse::begin(call);
    let mut pieces = call.connection.shard.long_work.pieces();
    for group_id in group_ids {
        pieces.spend(ENTRIES_PER_GROUP).await;
        let mut group = G::default();
        match describe_one(call, &group_id).await {
            Ok(described) => group = described,
            Err(error) => group.set_error(error),
        }
        if include_authorized_operations && !group.has_error() {
            group.set_authorized_operations(call.authorizer().group_operations(&group_id));
        }
        group.set_group_id(group_id);
        response.add(response_of(group), 1).await?;
    }
    Ok(response.finish())
}
