//! Alarms on a region's listeners and its certificate.

use super::Alarm;
use crate::cluster::model::Security;
use crate::format;

/// A certificate with fewer days left raises an alarm.
const CERTIFICATE_WARNING_DAYS: f64 = 14.0;

pub(super) fn alarms(name: &str, security: &Security) -> Vec<Alarm> {
    let unprotected = (!security.unprotected.is_empty()).then(|| Alarm {
        id: format!("unprotected-{name}"),
        title: format!(
            "{name} has {}",
            format::counted(security.unprotected.len() as u64, "unprotected listener")
        ),
        why: format!(
            "It listens beyond loopback without protection: {}.",
            format::list(&security.unprotected)
        ),
        effect: "Requests work, but others on the network may read or change data.".into(),
        advice: "Turn on TLS and tokens, or listen on loopback only. See docs/tls.md.".into(),
        ..Alarm::default()
    });
    let days = security.certificate_days_left.filter(|days| *days < CERTIFICATE_WARNING_DAYS);
    let certificate = days.map(|days| Alarm {
        id: format!("certificate-{name}"),
        is_critical: days < 0.0,
        title: match days {
            ..0.0 => format!("The certificate of {name} has expired"),
            ..2.0 => format!("The certificate of {name} expires in under 2 days"),
            _ => format!("The certificate of {name} expires in {} days", days.floor()),
        },
        effect: format!("With an expired certificate, new TLS connections to {name} fail."),
        advice: "Renew the certificate. See docs/tls.md.".into(),
        ..Alarm::default()
    });
    unprotected.into_iter().chain(certificate).collect()
}
