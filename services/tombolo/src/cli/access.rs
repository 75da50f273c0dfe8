//! The arguments of `tombolo tokens`, `tombolo audit` and `tombolo certs`.

use core::num::{NonZeroU32, NonZeroU64};
use std::path::PathBuf;

use clap::{Args, Subcommand, value_parser};
use tombolo_bodies::tokens::GrantBody;
use tombolo_causality::RegionId;
use tombolo_replication::access::Scope;
use tombolo_settings::ClusterId;

use super::choice::Choice;

/// The arguments of `tombolo tokens`.
#[derive(Debug, Args)]
pub(crate) struct TokensArgs {
    #[command(subcommand)]
    pub(crate) action: Option<TokensSubcommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum TokensSubcommand {
    /// List the tokens, without their secrets. This is the default.
    List,
    /// Create a token that holds in every region, and print it. It is never shown again.
    Create(CreateToken),
    /// Say what a token or a JWT may do, and why a call is refused. The call is not made.
    ///
    /// For example: `tombolo tokens explain @alice.jwt PUT /v1/tables/issues/items/acme%2F1`. It exits with 4 if
    /// the credential is invalid, or the call is refused.
    Explain(ExplainToken),
    /// Revoke a token. A region that is cut off honours it until it hears of that.
    Revoke {
        /// The token's id, which `tombolo tokens` lists, or the token itself.
        id: String,
    },
    /// Create an `administer` token without having one, and print it.
    ///
    /// Run this on a region's machine, as a user who can write its data directory. The region may be running
    /// or stopped.
    Recover {
        /// The region's settings file, if it runs with one.
        #[arg(long, value_name = "FILE")]
        config: Option<PathBuf>,
        /// The holder's name in the audit log.
        #[arg(long, default_value = "recovered")]
        name: String,
        /// The time until the token expires. By default it never does.
        #[arg(long, value_name = "S")]
        expires_in_s: Option<NonZeroU32>,
    },
}

/// The arguments of `tombolo tokens create`.
#[derive(Debug, Args)]
pub(crate) struct CreateToken {
    /// The holder's name in the audit log.
    pub(crate) name: String,
    /// The calls that the token may make.
    #[arg(
        long,
        alias = "scope",
        required_unless_present = "grants",
        value_delimiter = ',',
        value_name = "A,B",
        value_parser = Choice::of(Scope::ALL.map(Scope::name))
    )]
    pub(crate) scopes: Vec<String>,
    /// Names of tables, and starts of names followed by *. The default is all tables.
    #[arg(long, alias = "table", value_delimiter = ',', value_name = "A,B*")]
    pub(crate) tables: Option<Vec<String>>,
    /// The start of every key that the token may use.
    #[arg(long, value_name = "PREFIX")]
    pub(crate) key_prefix: Option<String>,
    /// One of several grants, such as `read,write:issues:acme/`. Repeat it, in place of the three options above.
    #[arg(long = "grant", conflicts_with_all = ["scopes", "tables", "key_prefix"], value_name = "SCOPES:TABLES:PREFIX")]
    pub(crate) grants: Vec<GrantBody>,
    /// Names of spaces, or *. The default is `default`, or all spaces with administer for all tables and keys.
    ///
    /// A --grant can name its own spaces after its scopes, such as `read@eu:issues`.
    #[arg(long, value_delimiter = ',', value_name = "A,B")]
    pub(crate) spaces: Option<Vec<String>>,
    /// The time until the token expires. By default it never does.
    #[arg(long, value_name = "S")]
    pub(crate) expires_in_s: Option<NonZeroU64>,
    /// The most requests a second in each region.
    #[arg(long, value_name = "N")]
    pub(crate) requests_per_s_max: Option<NonZeroU32>,
    /// The most connections to each region.
    #[arg(long, value_name = "N")]
    pub(crate) connections_max: Option<NonZeroU32>,
}

/// The arguments of `tombolo tokens explain`.
#[derive(Debug, Args)]
pub(crate) struct ExplainToken {
    /// A token, a JWT, or @FILE with one. An administrator can give a token's name or id. The default is --token.
    pub(crate) credential: Option<String>,
    /// The method and the path of a REST call.
    pub(crate) call: Vec<String>,
    /// The body of that call, if it is a transaction, a batch or a read of several items.
    #[arg(long, value_name = "JSON|@FILE")]
    pub(crate) body: Option<String>,
}

/// The arguments of `tombolo audit`.
#[derive(Debug, Args)]
pub(crate) struct AuditArgs {
    /// List only the entries of this region.
    #[arg(long)]
    pub(crate) region: Option<RegionId>,
    /// The most entries to list.
    #[arg(long, default_value_t = 100, value_parser = value_parser!(u64).range(1..), value_name = "N")]
    pub(crate) limit: u64,
}

/// The arguments of `tombolo certs`.
#[derive(Debug, Args)]
pub(crate) struct CertsArgs {
    #[command(subcommand)]
    pub(crate) action: CertsSubcommand,
    /// The directory of the CA and its certificates.
    #[arg(long, global = true, default_value = "certs", value_name = "DIR")]
    pub(crate) dir: PathBuf,
}

#[derive(Debug, Subcommand)]
pub(crate) enum CertsSubcommand {
    /// Create a cluster's CA: ca.pem, and its private key ca.key.
    Init {
        /// The cluster's id, as in the setting cluster.id.
        #[arg(long, default_value = "tombolo", value_name = "ID")]
        cluster: ClusterId,
        /// The time for which the CA is valid.
        #[arg(long, default_value_t = 3_650, value_parser = value_parser!(u16).range(1..))]
        days: u16,
    },
    /// Issue or renew a region's certificate: REGION.pem, and its private key REGION.key.
    Issue {
        /// The region or the witness, as in the setting region.name.
        region: RegionId,
        /// The names and IP addresses by which clients call the region. Loopback is always included.
        #[arg(long = "host", value_delimiter = ',', value_name = "A,B")]
        hosts: Vec<String>,
        /// The time for which the certificate is valid.
        #[arg(long, default_value_t = 365, value_parser = value_parser!(u16).range(1..))]
        days: u16,
    },
}
