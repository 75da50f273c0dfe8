//! This handler lists the region's effective settings.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Serialize;
use tombolo_settings::{EffectiveSetting, Origin};

use crate::request::context::ApiContext;

/// All settings, in the order of the example file.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Settings))]
pub(crate) struct SettingsBody {
    settings: Vec<Setting>,
}

/// One setting.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct Setting {
    /// `section.setting`.
    key: &'static str,
    /// A secret reads `(hidden)`.
    value: String,
    /// `default`, `file`, `environment`, or `derived` from the memory or the disk that the region may use.
    source: &'static str,
    /// True if the value normally differs between regions.
    per_region: bool,
    meaning: &'static str,
}

impl From<EffectiveSetting> for Setting {
    fn from(setting: EffectiveSetting) -> Self {
        let EffectiveSetting { key, value, origin, is_per_region, meaning } = setting;
        let source = match origin {
            Origin::File(_) => "file",
            Origin::Environment(_) => "environment",
            Origin::Derived => "derived",
            _ => "default",
        };
        Self { key, value, source, per_region: is_per_region, meaning }
    }
}

/// Answers `GET /v1/settings`.
pub(crate) fn list(cx: &ApiContext) -> HttpResponse {
    let settings = cx.region.tls().settings().effective().into_iter().map(Setting::from).collect();
    cx.responses.serialize(StatusCode::OK, &SettingsBody { settings })
}
