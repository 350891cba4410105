//! How any thread stops the process after an error that it cannot continue from. Shell.
//! The main thread then flushes the logs and exits with the reason, without a controlled shutdown.

use std::fmt::Display;
use std::sync::{Arc, OnceLock};

use signal_hook::iterator::Handle;

#[derive(Clone, Debug, Default)]
pub struct Fatal {
    reason: Arc<OnceLock<String>>,
    /// The signals that the main thread waits for; closing them wakes it.
    signals: Option<Handle>,
}

impl Fatal {
    pub fn new(signals: Handle) -> Self {
        Self {
            reason: Arc::default(),
            signals: Some(signals),
        }
    }

    /// Only the first reason is kept.
    pub fn raise(&self, reason: impl Display) {
        if self.reason.set(reason.to_string()).is_ok() {
            tracing::error!("shutting down: {reason}");
        }
        if let Some(signals) = &self.signals {
            signals.close();
        }
    }

    pub fn is_raised(&self) -> bool {
        self.reason.get().is_some()
    }

    /// # Errors
    /// The reason that was raised.
    pub fn check(&self) -> anyhow::Result<()> {
        match self.reason.get() {
            Some(reason) => Err(anyhow::Error::msg(reason.clone())),
            None => Ok(()),
        }
    }
}
