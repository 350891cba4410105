//! One line of the report of `migrate check`. Pure.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    /// The migration cannot succeed until this is resolved.
    Blocker,
    /// The operator has something to do or to verify.
    Action,
    /// Millrace behaves differently.
    Change,
    Ok,
}

impl Level {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Blocker => "blocker",
            Self::Action => "action",
            Self::Change => "change",
            Self::Ok => "ok",
        }
    }

    pub(super) fn finding(self, subject: Subject, detail: impl Into<String>) -> Finding {
        Finding {
            level: self,
            subject,
            detail: detail.into(),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    Release,
    Features,
    Controllers,
    Partitions,
    Settings,
    Plugins,
    Authentication,
    MessageFormats,
}

impl Subject {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Release => "release",
            Self::Features => "features",
            Self::Controllers => "controllers",
            Self::Partitions => "partitions",
            Self::Settings => "settings",
            Self::Plugins => "plugins",
            Self::Authentication => "authentication",
            Self::MessageFormats => "message-formats",
        }
    }
}

/// Findings sort by level, the most serious first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Finding {
    pub(super) level: Level,
    pub(super) subject: Subject,
    pub(super) detail: String,
}
