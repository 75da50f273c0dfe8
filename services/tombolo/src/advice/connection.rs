//! Any command can fail for a wrong port, a wrong scheme or a wrong token. This advice names the option to correct.

use crate::cli::ClientArgs;
use crate::client::TokenSource;
use crate::failure::CliError;

/// Returns the advice on the address or the token, if one of them may have caused `failure`.
pub(super) fn advice(options: &ClientArgs, failure: &CliError) -> Option<String> {
    match failure {
        CliError::Advised { failure, .. } => advice(options, failure),
        // A port of another protocol closes the connection at once.
        CliError::Unanswered { url, cause, .. } if !cause.contains("timeout") => {
            Some(on_port(options, url))
        }
        CliError::Handshake { cause, .. } if cause.contains("does not answer in TLS") => {
            Some(on_plain_port(options))
        }
        CliError::Refused(problem) => match problem.code()? {
            "tls_required" => Some(on_tls_port(options)),
            "unauthenticated" => Some(on_token(options.token.as_ref()).to_owned()),
            _ => None,
        },
        _ => None,
    }
}

fn on_port(options: &ClientArgs, url: &str) -> String {
    let next = options.url.next_port();
    if options.admin() == next && url.contains(&format!(":{}/", next.port())) {
        let port = options.url.port();
        return format!(
            "This command calls the port after --url. If {port} is the admin listener, pass it as --admin-url."
        );
    }
    "Check that the region runs, and that this is its port for HTTP, not for replication or Redis."
        .to_owned()
}

fn on_plain_port(options: &ClientArgs) -> String {
    let advice = "The port does not use TLS, so begin the address with http://.";
    if options.ca.is_some() {
        return format!(
            "{advice} With --ca or TOMBOLO_CA, an address without a scheme uses https."
        );
    }
    advice.to_owned()
}

fn on_tls_port(options: &ClientArgs) -> String {
    let advice =
        "Begin the address with https://, and pass the cluster's CA with --ca FILE or TOMBOLO_CA.";
    if options.token.is_some() {
        return format!("{advice} The token has crossed the network unencrypted, so revoke it.");
    }
    advice.to_owned()
}

fn on_token(token: Option<&TokenSource>) -> &'static str {
    match token {
        Some(TokenSource::File(_)) => {
            "The file must hold a valid token, and nothing else. `tombolo tokens create` makes one."
        }
        Some(TokenSource::Text(text)) if !text.trim().is_empty() => {
            "Pass a whole, valid token in --token or TOMBOLO_TOKEN. A file needs an @, as in --token @FILE."
        }
        _ => {
            "Pass --token @FILE, or set TOMBOLO_TOKEN, as `. admin/env` does after `tombolo init`."
        }
    }
}
