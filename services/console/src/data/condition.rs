//! Conditional writes: a form carries the version that it showed, so nothing unseen is overwritten.

use tombolo_bodies::problem::ProblemBody;

use crate::backend::AdminCall;
use crate::error::Error;

const ALREADY_SAVED: &str = "An earlier save of this form was written, so this one changed nothing. \
    Choose “Read again” before you make further changes.";

/// Makes `call` conditional on a version, which may have its quotes already.
pub(super) fn if_match(call: AdminCall, version: &str) -> Result<AdminCall, Error> {
    let version = version.trim_matches('"');
    if version.is_empty() || !version.bytes().all(|it| it.is_ascii_graphic() && it != b'"') {
        return Err(Error::Input("The form has no valid version. Reload the page.".to_owned()));
    }
    Ok(call.header("if-match", format!("\"{version}\"")))
}

/// The error for a version that the console itself finds outdated.
pub(super) fn changed() -> Error {
    let problem =
        ProblemBody { status: 412, code: "version_mismatch".into(), ..ProblemBody::default() };
    explained(Error::Refused(problem.into()))
}

/// Explains a failed condition or a reused idempotency key to the operator, who never saw either.
pub(super) fn explained(mut error: Error) -> Error {
    if let Error::Refused(problem) = &mut error
        && problem.code == "idempotency_key_reused"
    {
        problem.title = "Already saved".into();
        ALREADY_SAVED.clone_into(&mut problem.detail);
    }
    reworded(
        error,
        "Concurrent change",
        "The data changed after this page was loaded, so nothing was written. Review it and try again.",
    )
}

/// Replaces the words of a failed condition. Other errors stay as they are.
pub(super) fn reworded(error: Error, title: &str, detail: &str) -> Error {
    match error {
        Error::Refused(problem) if problem.code == "version_mismatch" => {
            Error::Refused(Box::new(ProblemBody {
                title: title.to_owned().into(),
                detail: detail.to_owned(),
                ..*problem
            }))
        }
        error => error,
    }
}
