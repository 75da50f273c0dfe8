//! This handler backs up the running region to a directory on its machine.
//!
//! One backup runs at a time. It is answered once it is durable, and continues if the client leaves.

use std::path::PathBuf;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::{Deserialize, Serialize};
use tombolo_bodies::backups::{BackupArchiveBody, BackupBody, BackupPlacementBody};
use tombolo_datatypes::JsonText;
use tombolo_region::{CompletedBackup, RecordedBy, Region};
use tombolo_replication::access::Scope;

use crate::admin::region::vector_object;
use crate::http::rfc3339;
use crate::problem::{Problem, excerpt};
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// The destination of a backup.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(all(test, feature = "openapi"), derive(utoipa::ToSchema), schema(as = BackupRequest))]
#[serde(deny_unknown_fields)]
pub(crate) struct BackupRequestBody {
    /// The absolute path of an empty or missing directory below the setting `backup.directory`.
    path: String,
}

fn backup_body(
    CompletedBackup { path, manifest, duration, .. }: CompletedBackup,
    omitted_spaces: Vec<String>,
) -> BackupBody {
    BackupBody {
        path: path.display().to_string(),
        vector: vector_object(&manifest.vector),
        digest: manifest.digest.to_string(),
        items: manifest.items,
        bytes: manifest.state_bytes,
        taken_at: rfc3339::text(manifest.taken_at_ms),
        duration_ms: u64::try_from(duration.as_millis()).unwrap_or(u64::MAX),
        omitted_spaces,
    }
}

/// Compares the latest backup with the present list of spaces, for the region's report.
pub(crate) fn placement_body(region: &Region) -> BackupPlacementBody {
    let residency = region.maintenance().residency();
    let last = region.maintenance().last_backups();
    BackupPlacementBody {
        version: residency.version,
        is_backed_up: !residency.outdates(last.residency.as_ref(), region.name()),
        is_scheduled: !region.settings().backup.interval.is_zero(),
        failed_at: (last.failed_at_ms > last.succeeded_at_ms)
            .then(|| rfc3339::text(last.failed_at_ms)),
    }
}

/// Describes the archive, if the region keeps one.
pub(crate) fn archive_body(region: &Region) -> Option<BackupArchiveBody> {
    let status = region.maintenance().archive_status()?;
    let range_ms = status.range_ms.as_ref();
    Some(BackupArchiveBody {
        from: range_ms.map(|range| rfc3339::text(*range.start())),
        until: range_ms.map(|range| rfc3339::text(*range.end())),
        bytes: status.bytes,
        is_stalled: status.is_stalled(region.data().clock_ms()),
        gap_at: region.maintenance().last_backups().gap_at_ms.map(rfc3339::text),
    })
}

/// Names the backups of another history. Their places come from the settings, so the caller needs the same scope.
pub(crate) fn unrelated(region: &Region, request: &ApiRequest<'_>) -> Vec<String> {
    let may_see = request.context.grants().check_unconfined(Scope::Monitor).is_ok();
    if may_see { region.maintenance().unrelated_backups() } else { Vec::new() }
}

/// Answers `POST /v1/backups`.
pub(crate) async fn write(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let path = parse(&request.json(cx).await?)?;
    request.note("path", &path.to_string_lossy());
    let backup = cx.region.maintenance().back_up(path, RecordedBy::Region).await?;
    let view = cx.region.data().view();
    let spaces = view.catalog().spaces().live().map(|space| space.name.to_string());
    let body = backup_body(backup, spaces.collect());
    Ok(cx.responses.serialize(StatusCode::CREATED, &body))
}

fn parse(text: &JsonText) -> Result<PathBuf, Problem> {
    let bad = |detail: String| Problem::BadBackup { detail };
    let request: BackupRequestBody =
        serde_json::from_str(text.as_str()).map_err(|error| bad(excerpt(&error.to_string())))?;
    if request.path.is_empty() || request.path.contains('\0') {
        return Err(bad("`path` is empty or contains a NUL character".to_owned()));
    }
    Ok(request.path.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_request_has_only_a_path() {
        let parsed = |text: &str| {
            let path = parse(&JsonText::parse(text.as_bytes()).unwrap());
            path.map_err(|problem| problem.entry().code)
        };
        assert_eq!(parsed(r#"{"path":"/a"}"#), Ok("/a".into()));
        for bad in [
            "{}",
            "[]",
            "null",
            r#"{"path":1}"#,
            r#"{"path":""}"#,
            r#"{"path":"/a\u0000"}"#,
            r#"{"path":"/a","table":"t"}"#,
        ] {
            assert_eq!(parsed(bad), Err("bad_backup"), "{bad}");
        }
    }
}
