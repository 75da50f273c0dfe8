//! These metrics describe TLS, tokens and the audit log.

use prometheus::proto::MetricType::{COUNTER, GAUGE};
use tombolo_settings::Listener;
use tombolo_tls::Refusal;

use super::super::{Metric, ProcessMetric};
use super::metric;
use crate::problem::AccessRefusal;

pub(super) static METRICS: [Metric; 3] = [
    metric(
        "tombolo_access_refusals_total",
        COUNTER,
        "Requests refused by reason: a missing, invalid, expired or revoked token; forbidden; a foreign host or origin; limited.",
        |scrape, out| {
            for refusal in AccessRefusal::ALL {
                out.value(
                    &[("reason", refusal.name())],
                    scrape.requests.refusals[refusal as usize].total(),
                );
            }
        },
    ),
    metric(
        "tombolo_tokens_outdated",
        GAUGE,
        "1 while a restored region honours no token, because it has not heard its peers' revocations, else 0.",
        |scrape, out| out.value(&[], scrape.region.tokens().is_outdated()),
    ),
    metric(
        "tombolo_audit_entries_lost_total",
        COUNTER,
        "Entries that could not be written to the audit log.",
        |scrape, out| out.value(&[], scrape.region.audit().lost()),
    ),
];

pub(super) const UNPROTECTED: ProcessMetric = Metric {
    name: "tombolo_listener_unprotected",
    kind: GAUGE,
    help: "1 for a listener beyond loopback that accepts plain text, or clients without a token, else 0.",
    collect: |tls, out| {
        let unprotected = tls.unprotected();
        for listener in Listener::ALL {
            out.value(&[("listener", listener.name())], unprotected.contains(&listener));
        }
    },
};

pub(super) const EXPIRY: ProcessMetric = Metric {
    name: "tombolo_certificate_expiry_days",
    kind: GAUGE,
    help: "Days until a certificate in use expires: that of the region, of its authority, or for https.",
    collect: |tls, out| {
        for expiry in tls.expiries() {
            out.float(&[("certificate", expiry.certificate)], expiry.days_left());
        }
    },
};

pub(super) const NOTICE: ProcessMetric = Metric {
    name: "tombolo_certificate_notice_days",
    kind: GAUGE,
    help: "Days before its expiry at which the warnings of a certificate begin: 60, or fewer for a short-lived one.",
    collect: |tls, out| {
        for expiry in tls.expiries() {
            out.float(&[("certificate", expiry.certificate)], expiry.notice_days());
        }
    },
};

pub(super) const RELOAD: ProcessMetric = Metric {
    name: "tombolo_tls_reload_failed",
    kind: GAUGE,
    help: "1 while changed certificates cannot be used, and the former ones stay in use, else 0.",
    collect: |tls, out| out.value(&[], tls.has_failed_reload()),
};

pub(super) const PLAIN: ProcessMetric = Metric {
    name: "tombolo_plain_peer_connections",
    kind: GAUGE,
    help: "Open connections with other regions that use no TLS.",
    collect: |tls, out| out.value(&[], tls.plain_peer_connections()),
};

pub(super) const HANDSHAKES: ProcessMetric = Metric {
    name: "tombolo_tls_refusals_total",
    kind: COUNTER,
    help: "Connections refused by listener and reason: plain_text, timeout, expired, untrusted, wrong_name or protocol.",
    collect: |tls, out| {
        for listener in Listener::ALL {
            for refusal in Refusal::ALL {
                let labels = [("listener", listener.name()), ("reason", refusal.name())];
                out.value(&labels, tls.refusals(listener, refusal));
            }
        }
    },
};
