//! When the certificates of a listener expire. Pure.

use std::collections::BTreeMap;

use rustls::pki_types::CertificateDer;
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::subject::subject_name;

const DAY_SECONDS: i64 = 24 * 60 * 60;
/// The same as in the alert `CertificateExpiring`.
const WARNING_DAYS: i64 = 14;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Store {
    Keys,
    Trust,
}

impl Store {
    /// As in the names of the settings.
    pub fn name(self) -> &'static str {
        match self {
            Self::Keys => "keystore",
            Self::Trust => "truststore",
        }
    }
}

/// The end of a certificate's validity.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expiry {
    pub store: Store,
    pub subject: String,
    /// In seconds since the epoch.
    pub not_after: i64,
}

impl Expiry {
    /// One for each subject. Of several with one subject, every key's certificate may be presented, so the earliest
    /// counts; any trusted one will do, so the latest counts.
    pub(super) fn of_store<'a>(
        store: Store,
        certificates: impl IntoIterator<Item = &'a CertificateDer<'static>>,
    ) -> Vec<Self> {
        let mut by_subject: BTreeMap<String, i64> = BTreeMap::new();
        for certificate in certificates {
            let Ok((_, parsed)) = X509Certificate::from_der(certificate) else {
                continue;
            };
            let not_after = parsed.validity().not_after.timestamp();
            let subject = subject_name(certificate).unwrap_or_default();
            let known = by_subject.entry(subject).or_insert(not_after);
            *known = match store {
                Store::Keys => not_after.min(*known),
                Store::Trust => not_after.max(*known),
            };
        }
        let expiries = by_subject.into_iter();
        expiries
            .map(|(subject, not_after)| Self {
                store,
                subject,
                not_after,
            })
            .collect()
    }

    /// Negative once it has expired.
    pub fn days_left(&self, now_seconds: i64) -> i64 {
        self.not_after
            .saturating_sub(now_seconds)
            .div_euclid(DAY_SECONDS)
    }

    /// Trust stores often keep certificates that expired long ago, and these need no renewal.
    pub fn needs_renewal(&self, now_seconds: i64) -> bool {
        let days_left = self.days_left(now_seconds);
        days_left < WARNING_DAYS && (self.store == Store::Keys || days_left >= -WARNING_DAYS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_needs_renewal_in_its_last_two_weeks() {
        let needs_renewal = |store, days_left: i64| {
            let expiry = Expiry {
                store,
                subject: String::new(),
                not_after: days_left * DAY_SECONDS,
            };
            expiry.needs_renewal(0)
        };
        let days_left = [14, 13, -1, -400];
        assert_eq!(
            days_left.map(|days| needs_renewal(Store::Keys, days)),
            [false, true, true, true]
        );
        assert_eq!(
            days_left.map(|days| needs_renewal(Store::Trust, days)),
            [false, true, true, false]
        );
    }
}
