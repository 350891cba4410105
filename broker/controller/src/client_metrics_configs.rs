//! Validates the configs of client metrics subscriptions, with Kafka's error codes and messages. Pure.

use config::dynamic::ConfigMap;
use config::setting::Range;
use metadata::client_metrics::subscriptions::{INTERVAL, MATCH, check_patterns};
use metadata::config_catalog::{ConfigCatalog, check_value};
use metadata::image::ResourceType;
use protocol::api_error::ApiError;
use protocol::error_code::ErrorCode;

/// Checks the values that a subscription is to have.
///
/// # Errors
/// Kafka's error code and message for the first invalid value.
pub(crate) fn check_client_metrics(values: &ConfigMap) -> Result<(), ApiError> {
    for (name, value) in values {
        let Some(setting) = ConfigCatalog::setting(ResourceType::ClientMetrics, name) else {
            let text = format!("Unknown client metrics configuration: {name}");
            return Err(ApiError::new(ErrorCode::InvalidRequest, text));
        };
        if name == INTERVAL
            && let Range::Between(min, max) = setting.range
            && let Ok(interval) = value.trim().parse::<i32>()
            && !(min..=max).contains(&i64::from(interval))
        {
            let text = format!(
                "Invalid value {value} for interval.ms, interval must be between {min} and \
                 {max} (1 hour)"
            );
            return Err(ApiError::new(ErrorCode::InvalidRequest, text));
        }
        let checked = check_value(setting, value);
        let checked = checked.and_then(|()| match name.as_str() {
            MATCH => check_patterns(value),
            _ => Ok(()),
        });
        checked.map_err(|text| ApiError::new(ErrorCode::InvalidConfig, text))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rejected(name: &str, value: &str) -> Option<(ErrorCode, String)> {
        let values = ConfigMap::from([(name.to_owned(), value.to_owned())]);
        let error = check_client_metrics(&values).err()?;
        Some((error.code, error.message.unwrap_or_default()))
    }

    #[test]
    fn invalid_values_get_kafkas_errors() {
        assert_eq!(rejected(INTERVAL, "1000"), None);
        assert_eq!(rejected(MATCH, "client_id=a.*"), None);
        let (code, text) = rejected("nope", "1").unwrap();
        assert_eq!(code, ErrorCode::InvalidRequest);
        assert_eq!(text, "Unknown client metrics configuration: nope");
        let (code, text) = rejected(INTERVAL, "50").unwrap();
        assert_eq!(code, ErrorCode::InvalidRequest);
        assert!(
            text.ends_with("interval must be between 100 and 3600000 (1 hour)"),
            "{text}"
        );
        let (code, _) = rejected(INTERVAL, "abc").unwrap();
        assert_eq!(code, ErrorCode::InvalidConfig);
        let (code, text) = rejected(MATCH, "client_id=[(").unwrap();
        assert_eq!(code, ErrorCode::InvalidConfig);
        assert_eq!(text, "Illegal client matching pattern: client_id=[(");
    }
}
