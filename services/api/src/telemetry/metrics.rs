//! These handlers serve `/metrics` to Prometheus.
//!
//! A counted metric is declared where it is counted: see [`tombolo_region::metrics`]. The [catalog] adds those that a
//! scrape reads or computes.

pub(crate) mod catalog;
mod requests;

use core::sync::atomic::AtomicU64;

use actix_web::HttpResponse;
use actix_web::http::header::HeaderValue;
use tombolo_region::metrics::Page;
use tombolo_tls::Tls;

pub(crate) use self::requests::{ApplicationCounts, RequestMetrics};

/// The text format that every collector reads.
pub(crate) const CONTENT_TYPE: HeaderValue =
    HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");

/// The lines that this process could not write to standard error or standard output. Its log counts them.
pub static DROPPED_LOG_LINES: AtomicU64 = AtomicU64::new(0);

/// Answers `GET /metrics` of a witness, which has only the metrics of its process.
pub(crate) fn get_for_witness(tls: &Tls) -> HttpResponse {
    let mut page = Page::default();
    catalog::security::report_process(tls, &mut page);
    HttpResponse::Ok().content_type(CONTENT_TYPE).body(page.encode())
}
