//! Alarms on a region's listeners, its certificates and its identity provider's keys.

use std::borrow::Borrow;
use std::time::Duration;

use tombolo_bodies::region::{CertificateBody, JwksBody};

use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::status::RegionReport;

/// The notice of a region before 0.4.0, which reports none.
const NOTICE_DAYS: f64 = 60.0;

/// The remedy for a region's own certificate.
pub const RENEW: &str =
    "Issue a new one with `tombolo certs issue`; see docs/operating/tls.md#renew-a-certificate.";

/// An old report counts too, because an expired certificate may be the reason why no newer one comes.
pub(super) fn alarms(report: &RegionReport) -> Vec<Finding> {
    let Some(region) = &report.region else { return Vec::new() };
    let security = &region.security;
    let certificate = match (&security.certificates[..], security.certificate_days_left) {
        ([], Some(days_left)) => {
            let unnamed =
                CertificateBody { name: String::new(), days_left, notice_days: NOTICE_DAYS };
            expiring(&report.name, &[unnamed])
        }
        (certificates, _) => expiring(&report.name, certificates),
    };
    let keys = security.jwks.as_ref().and_then(|jwks| stale_keys(&report.name, jwks));
    [unprotected(&report.name, &security.unprotected), certificate, keys]
        .into_iter()
        .flatten()
        .collect()
}

fn stale_keys(name: &str, jwks: &JwksBody) -> Option<Finding> {
    let cause = jwks.failure.as_ref()?;
    let advice = "Check jwt.jwks and the provider, and do not restart the region; see docs/alerts/jwks-stale.md.";
    let alarm = if jwks.keys == 0 {
        let problem = format!("{name} has no keys of the identity provider (jwt.jwks): {cause}");
        Finding {
            effect: "Every JWT gets 503. Access tokens work.".into(),
            ..Finding::error(Check::Security, problem, advice)
        }
    } else {
        let age = format::period(Duration::from_secs(jwks.age_s));
        let problem = format!("{name} uses stale keys, read from jwt.jwks {age} ago: {cause}");
        Finding {
            effect: "JWTs of new keys get 503, and those of withdrawn keys still work.".into(),
            ..Finding::warning(Check::Security, problem, advice)
        }
    };
    Some(Finding {
        id: format!("jwks-{name}"),
        title: format!("{name} cannot read the identity provider's keys"),
        ..alarm
    })
}

/// Returns the finding for the unprotected `listeners` of a region, if it has any.
pub fn unprotected<T: Borrow<str>>(name: &str, listeners: &[T]) -> Option<Finding> {
    let count = listeners.len() as u64;
    (count > 0).then(|| Finding {
        id: format!("unprotected-{name}"),
        title: format!("{name} has {}", format::counted(count, "unprotected listener")),
        effect: "Requests work, but others on the network may read or change data.".into(),
        ..Finding::warning(
            Check::Security,
            format!("{name} listens beyond loopback without protection: {}", format::list(listeners)),
            "Turn on TLS and tokens, or listen on loopback only; see docs/operating/tls.md#turn-on-tls.",
        )
    })
}

/// Returns the finding for the first to expire of the `certificates` whose notice has begun.
pub fn expiring(name: &str, certificates: &[CertificateBody]) -> Option<Finding> {
    let due = certificates.iter().filter(|it| it.days_left < it.notice_days);
    let first = due.min_by(|one, other| one.days_left.total_cmp(&other.days_left))?;
    let time = format::period(Duration::try_from_secs_f64(first.days_left.abs() * 86_400.0).ok()?);
    let advice = match first.name.as_str() {
        "authority" => {
            "It is the authority in tls.ca_file. Replace it in all regions and clients; see \
             docs/operating/tls.md#replace-the-ca."
        }
        "https" => {
            "It is the one that clients see. Renew it where it was issued, as with `tombolo certs \
             issue`; see docs/operating/tls.md#renew-a-certificate."
        }
        _ => RENEW,
    };
    let subject = format!("certificate of {name}");
    let alarm = if first.days_left < 0.0 {
        Finding {
            title: format!("The {subject} has expired"),
            ..Finding::error(Check::Certificates, format!("a {subject} expired {time} ago"), advice)
        }
    } else {
        Finding {
            title: format!("The {subject} expires in {time}"),
            ..Finding::warning(
                Check::Certificates,
                format!("a {subject} expires in {time}"),
                advice,
            )
        }
    };
    Some(Finding {
        id: format!("certificate-{name}"),
        effect: format!("With an expired certificate, new TLS connections to {name} fail."),
        ..alarm
    })
}
