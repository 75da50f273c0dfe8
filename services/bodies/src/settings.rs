//! These bodies answer `/v1/settings`.

use serde::{Deserialize, Serialize};

/// All settings, in the order of the example file.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Settings))]
pub struct SettingsBody {
    pub settings: Vec<SettingBody>,
}

/// One setting.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Setting))]
pub struct SettingBody {
    /// `section.setting`.
    pub key: String,
    /// A secret reads `(hidden)`.
    pub value: String,
    /// `default`, `file`, `environment`, or `derived` from the memory, the disk or another setting.
    pub source: String,
    /// True if the value normally differs between regions.
    pub per_region: bool,
    pub meaning: String,
}
