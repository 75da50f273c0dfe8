//! The warnings about a certificate must begin early enough to renew it.
//!
//! A person needs weeks to renew a certificate on every machine, so the notice is 60 days. But a certificate of
//! 24 hours would then warn all its life. Programs renew such certificates with a third of their life left, so
//! their notice is a sixth. `tombolo certs` is run by hand, and its certificates count as short-lived only up to
//! a day.

use rustls::pki_types::{CertificateDer, UnixTime};

use crate::authority::COMMON_NAME_PREFIX;
use crate::certificate::{self, Issuance};

const DAY_S: i64 = 86_400;
const NOTICE_S: i64 = 60 * DAY_S;
/// The notice of a short-lived certificate is its life, divided by this.
const LIFE_DIVISOR: i64 = 6;
/// The life of a certificate that `tombolo certs` issues for one day. It begins a day early.
const DAILY_LIFE_S: i64 = 2 * DAY_S;

/// The end of a certificate in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CertificateExpiry {
    /// `region`, `authority` or `https`.
    pub certificate: &'static str,
    /// Its end, in seconds since 1970.
    pub end_s: i64,
    notice_s: i64,
}

#[expect(clippy::cast_precision_loss, reason = "a float holds the seconds of millions of years")]
impl CertificateExpiry {
    /// Returns the first end among `certificates`.
    pub(crate) fn earliest(
        name: &'static str,
        certificates: &[CertificateDer<'_>],
    ) -> Option<Self> {
        let expiries = certificates.iter().filter_map(|der| Self::read(name, der));
        expiries.min_by_key(|expiry| expiry.end_s)
    }

    /// Returns the last end among `certificates`.
    pub(crate) fn latest(name: &'static str, certificates: &[CertificateDer<'_>]) -> Option<Self> {
        let expiries = certificates.iter().filter_map(|der| Self::read(name, der));
        expiries.max_by_key(|expiry| expiry.end_s)
    }

    fn read(certificate: &'static str, der: &CertificateDer<'_>) -> Option<Self> {
        let issuance = certificate::issuance(der)?;
        Some(Self { certificate, end_s: issuance.end_s, notice_s: notice_s(&issuance) })
    }

    /// Returns the days until its end. They are negative afterwards.
    pub fn days_left(self) -> f64 {
        (self.end_s as f64 - UnixTime::now().as_secs() as f64) / DAY_S as f64
    }

    /// Returns the days before its end at which the warnings begin.
    pub fn notice_days(self) -> f64 {
        self.notice_s as f64 / DAY_S as f64
    }

    /// Returns true if it is time to warn.
    pub fn is_due(self) -> bool {
        self.days_left() < self.notice_days()
    }
}

fn notice_s(issuance: &Issuance) -> i64 {
    let life_s = issuance.end_s.saturating_sub(issuance.start_s);
    let is_from_own_authority =
        certificate::contains(&issuance.issuer, COMMON_NAME_PREFIX.as_bytes());
    if is_from_own_authority && life_s > DAILY_LIFE_S {
        NOTICE_S
    } else {
        (life_s / LIFE_DIVISOR).clamp(0, NOTICE_S)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outside_certificate_has_60_days_of_notice_unless_it_is_short_lived() {
        for (life_days, notice_hours) in [(3650, 60 * 24), (365, 60 * 24), (90, 15 * 24), (1, 4)] {
            let issuer = b"outside".to_vec();
            let issuance = Issuance { issuer, start_s: 7, end_s: 7 + life_days * DAY_S };
            assert_eq!(notice_s(&issuance), notice_hours * 3600, "{life_days} days");
        }
    }
}
