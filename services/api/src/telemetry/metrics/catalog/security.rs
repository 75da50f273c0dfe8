//! These metrics describe TLS, tokens and the audit log.

use core::sync::atomic::Ordering;

use tombolo_bodies::region::JwksBody;
use tombolo_region::Region;
use tombolo_region::metrics::Page;
use tombolo_settings::Listener;
use tombolo_tls::{Tls, TlsRefusal};

use crate::problem::AccessRefusal;
use crate::telemetry::metrics::{DROPPED_LOG_LINES, RequestMetrics};

pub(crate) fn report_tokens(region: &Region, requests: &RequestMetrics, page: &mut Page) {
    let out = page.section("Tokens and the audit log");
    let refusals = out.counter(
        "tombolo_access_refusals_total",
        "Requests refused by reason: a missing, invalid, expired or revoked token; forbidden; a foreign host or origin; limited.",
    );
    for refusal in AccessRefusal::ALL {
        refusals.value(&[("reason", refusal.name())], requests.refusals[refusal as usize].total());
    }
    out.gauge(
        "tombolo_tokens_outdated",
        "1 while a restored region honours no token, because it has not heard its peers' revocations, else 0.",
    )
    .value(&[], region.access().tokens().is_outdated());
    out.counter(
        "tombolo_audit_entries_lost_total",
        "Entries that could not be written to the audit log.",
    )
    .value(&[], region.access().audit().lost());
}

/// Every node reads the keys for itself. Without JWTs, all values are 0.
pub(crate) fn report_jwks(jwks: Option<JwksBody>, page: &mut Page) {
    let JwksBody { keys, age_s, failure } = jwks.unwrap_or_default();
    let out = page.section("Identity provider");
    out.gauge("tombolo_jwks_keys", "Keys of the identity provider that are in use.")
        .value(&[], keys);
    out.gauge(
        "tombolo_jwks_age_seconds",
        "Time since the identity provider's keys were last read, or since the start if they never were.",
    )
    .value(&[], age_s);
    out.gauge(
        "tombolo_jwks_stale",
        "1 while the identity provider's key set cannot be read or has no usable key, else 0.",
    )
    .value(&[], failure.is_some());
}

/// Adds the metrics of a process, which a witness has too.
pub(crate) fn report_process(tls: &Tls, page: &mut Page) {
    let out = page.section("Process and TLS");
    out.counter(
        "tombolo_log_lines_dropped_total",
        "Lines for standard error or standard output that were dropped, because the reader had ended, stalled or run out of space.",
    )
    .value(&[], DROPPED_LOG_LINES.load(Ordering::Relaxed));
    let unprotected = out.gauge(
        "tombolo_listener_unprotected",
        "1 for a listener beyond loopback that accepts plain text, or clients without a token, else 0.",
    );
    for listener in Listener::ALL {
        unprotected.value(&[("listener", listener.name())], tls.unprotected().contains(&listener));
    }
    let days_left = out.gauge(
        "tombolo_certificate_expiry_days",
        "Days until a certificate in use expires: that of the region, of its authority, or for https.",
    );
    for expiry in tls.expiries() {
        days_left.float(&[("certificate", expiry.certificate)], expiry.days_left());
    }
    let notice = out.gauge(
        "tombolo_certificate_notice_days",
        "Days before its expiry at which the warnings of a certificate begin: 60, or fewer for a short-lived one.",
    );
    for expiry in tls.expiries() {
        notice.float(&[("certificate", expiry.certificate)], expiry.notice_days());
    }
    out.gauge(
        "tombolo_tls_reload_failed",
        "1 while changed certificates cannot be used, and the former ones stay in use, else 0.",
    )
    .value(&[], tls.has_failed_reload());
    out.gauge(
        "tombolo_plain_peer_connections",
        "Open connections with other regions that use no TLS.",
    )
    .value(&[], tls.plain_peer_connections());
    let refusals = out.counter(
        "tombolo_tls_refusals_total",
        "Connections refused by listener and reason: plain_text, timeout, expired, untrusted, wrong_name or protocol.",
    );
    for listener in Listener::ALL {
        for refusal in TlsRefusal::ALL {
            let labels = [("listener", listener.name()), ("reason", refusal.name())];
            refusals.value(&labels, tls.refusals(listener, refusal));
        }
    }
}
