//! These bodies answer `/v1/tokens`.

use serde::{Deserialize, Serialize};

/// A new token.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = NewToken))]
pub struct NewTokenBody {
    pub id: String,
    /// The secret for `Authorization: Bearer`. It is never shown again.
    pub token: String,
}

/// The tokens that are not revoked, the oldest first.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Tokens))]
pub struct TokensBody {
    pub tokens: Vec<TokenBody>,
}

/// A token without its secret.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Token))]
pub struct TokenBody {
    pub id: String,
    pub name: String,
    pub scopes: Vec<String>,
    /// Null for all tables.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub tables: Option<Vec<String>>,
    /// Null for all keys.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub key_prefix: Option<String>,
    #[cfg_attr(feature = "openapi", schema(format = DateTime))]
    pub created_at: String,
    /// The region that issued it.
    pub created_in: String,
    #[cfg_attr(feature = "openapi", schema(required, format = DateTime))]
    pub expires_at: Option<String>,
    pub expired: bool,
    #[cfg_attr(feature = "openapi", schema(required))]
    pub requests_per_s_max: Option<u32>,
    #[cfg_attr(feature = "openapi", schema(required))]
    pub connections_max: Option<u32>,
}
