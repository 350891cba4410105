//! The audit log, in exactly Kafka's format: denied operations at INFO, allowed ones at DEBUG.
//! Shell.

use std::fmt::Display;

use host::logging::line_limit::LineLimit;
use host::logging::loggers::AUDIT;
use metadata::acls::OPERATIONS;
use protocol::api_key::ApiKey;
use runtime::clock;
use tracing::Level;

use super::authorizer::{Action, Rule};
use super::principal::Caller;

/// Maximum logged length of a name that a client has chosen.
const CHARACTERS_MAX: usize = 1024;

static DENIALS: LineLimit = LineLimit::new(200);

pub fn logs_allowed_operations() -> bool {
    tracing::enabled!(target: AUDIT, Level::DEBUG)
}

pub fn log_authorization(caller: &Caller, key: ApiKey, action: Action<'_>, rule: Rule<'_>) {
    let line = |verdict: &str| {
        format!(
            "Principal = {} is {verdict} operation = {} from host = {} on resource = {:?}:LITERAL:{} for request = {} \
             with resourceRefCount = 1 based on rule {}",
            one_line(&caller.principal),
            OPERATIONS.of(action.operation as i8),
            caller.host,
            action.resource,
            one_line(&action.name),
            key.name(),
            one_line(&rule),
        )
    };
    if rule.allows() {
        tracing::debug!(target: AUDIT, "{}", line("Allowed"));
    } else if DENIALS.try_acquire_line(clock::monotonic().as_secs()) {
        tracing::info!(target: AUDIT, "{}", line("Denied"));
    }
}

/// Logs the number of denials that the rate limit suppressed.
pub fn log_suppressed() {
    if let Some(count) = DENIALS.take_suppressed() {
        tracing::info!(target: AUDIT, "{count} more operations were denied");
    }
}

/// Truncates and escapes text from a client, so that it cannot forge a log line.
pub fn one_line(text: &dyn Display) -> String {
    let mut line = String::new();
    for character in text.to_string().chars().take(CHARACTERS_MAX) {
        if character.is_control() {
            line.extend(character.escape_default())
        } else {
            line.push(character)
        }
    }
    line
}
