//! This handler lists the region's effective settings.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_bodies::settings::{SettingBody, SettingsBody};
use tombolo_settings::{EffectiveSetting, Origin};

use crate::request::context::ApiContext;

fn setting_body(setting: EffectiveSetting) -> SettingBody {
    let EffectiveSetting { key, value, origin, is_per_region, meaning } = setting;
    let source = match origin {
        Origin::File(_) => "file",
        Origin::Environment(_) => "environment",
        Origin::Derived => "derived",
        _ => "default",
    };
    SettingBody {
        key,
        value,
        source: source.to_owned(),
        per_region: is_per_region,
        meaning: meaning.to_owned(),
    }
}

/// Answers `GET /v1/settings`.
pub(crate) fn list(cx: &ApiContext) -> HttpResponse {
    let current = cx.region.settings().replace_tls(&cx.region.access().tls().settings());
    let settings = current.effective().into_iter().map(setting_body).collect();
    cx.responses.serialize(StatusCode::OK, &SettingsBody { settings })
}
