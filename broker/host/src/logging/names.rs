//! The names of error codes and API keys that another process has sent, for log lines. Pure.

use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;

pub fn error_name(code: i16) -> String {
    ErrorCode::from_code(code).map_or_else(
        || format!("unknown error code {code}"),
        |known| known.to_string(),
    )
}

pub fn api_name(key: i16) -> String {
    ApiKey::from_code(key).map_or_else(
        || format!("unknown API key {key}"),
        |known| known.to_string(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unknown_codes_are_numbers() {
        assert_eq!(error_name(126), "DUPLICATE_VOTER");
        assert_eq!(error_name(9999), "unknown error code 9999");
        assert_eq!(api_name(2), "ListOffsets");
        assert_eq!(api_name(-1), "unknown API key -1");
    }
}
