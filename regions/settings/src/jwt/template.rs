//! A key prefix names claims in braces, such as `{org}/{sub}/`.
//!
//! Two claims never touch: in `{org}{sub}/`, the users `a`, `bc` and `ab`, `c` would share their keys.

use std::fmt;
use std::str::FromStr;

/// A key prefix with claims in braces.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PrefixTemplate {
    /// The text before the first claim.
    pub start: String,
    /// Each claim's name, and the text after it.
    pub claims: Vec<(String, String)>,
}

/// The reason why a text is no [`PrefixTemplate`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PrefixTemplateError {
    /// A brace has no partner, or a pair is empty.
    #[error("each pair of braces must hold the name of a claim")]
    Braces,
    /// No text follows a claim.
    #[error("put a separator such as / after each claim, or `al` could use the keys of `alice`")]
    NoSeparator,
}

impl FromStr for PrefixTemplate {
    type Err = PrefixTemplateError;

    fn from_str(text: &str) -> Result<Self, PrefixTemplateError> {
        let mut pieces = text.split('{');
        let start = pieces.next().unwrap_or_default().to_owned();
        if start.contains('}') {
            return Err(PrefixTemplateError::Braces);
        }
        let mut template = Self { start, claims: Vec::new() };
        for piece in pieces {
            let (name, end) = piece.split_once('}').ok_or(PrefixTemplateError::Braces)?;
            if name.is_empty() || end.contains('}') {
                return Err(PrefixTemplateError::Braces);
            }
            if template.ends_in_claim() {
                return Err(PrefixTemplateError::NoSeparator);
            }
            template.claims.push((name.to_owned(), end.to_owned()));
        }
        Ok(template)
    }
}

impl PrefixTemplate {
    pub(super) fn ends_in_claim(&self) -> bool {
        self.claims.last().is_some_and(|(_, end)| end.is_empty())
    }
}

impl fmt::Display for PrefixTemplate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.start)?;
        self.claims.iter().try_for_each(|(name, end)| write!(f, "{{{name}}}{end}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_claims_of_a_template_have_names_and_never_touch() {
        for good in ["", "all/", "{prefix}", "users/{sub}/", "{https://a.example/org}/{sub}:"] {
            assert_eq!(good.parse::<PrefixTemplate>().unwrap().to_string(), good);
        }
        for bad in ["{", "{}", "}a{", "{a{", "{a}}"] {
            assert_eq!(bad.parse::<PrefixTemplate>(), Err(PrefixTemplateError::Braces), "{bad}");
        }
        assert_eq!("{a}{b}/".parse::<PrefixTemplate>(), Err(PrefixTemplateError::NoSeparator));
    }
}
