//! Encoders and decoders share these checks.
//!
//! A writer that was laxer than its readers could persist unreadable data.

use smallvec::SmallVec;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FormatViolation {
    Malformed { what: &'static str },
    TooLarge { what: &'static str, actual: usize, max: usize },
}

pub(crate) fn at_most(
    what: &'static str,
    actual: usize,
    max: usize,
) -> Result<(), FormatViolation> {
    if actual <= max { Ok(()) } else { Err(FormatViolation::TooLarge { what, actual, max }) }
}

pub(crate) fn require(what: &'static str, rule: bool) -> Result<(), FormatViolation> {
    if rule { Ok(()) } else { Err(FormatViolation::Malformed { what }) }
}

/// Requires strictly ascending items.
pub(crate) fn ascending<T: Ord>(
    what: &'static str,
    items: impl IntoIterator<Item = T>,
) -> Result<(), FormatViolation> {
    require(what, items.into_iter().is_sorted_by(|before, after| before < after))
}

pub(crate) fn distinct<T: Ord>(
    what: &'static str,
    items: impl IntoIterator<Item = T>,
) -> Result<(), FormatViolation> {
    let mut items: SmallVec<[T; 2]> = items.into_iter().collect();
    if ascending(what, &items).is_ok() {
        return Ok(());
    }
    items.sort_unstable();
    ascending(what, &items)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BROKEN: Result<(), FormatViolation> = Err(FormatViolation::Malformed { what: "it" });

    #[test]
    fn ascending_refuses_disorder_and_repetition() {
        assert_eq!(ascending("it", [1, 2, 5]), Ok(()));
        assert_eq!(ascending::<u8>("it", []), Ok(()));
        assert_eq!(ascending("it", [2, 1]), BROKEN);
        assert_eq!(ascending("it", [1, 1]), BROKEN);
    }

    #[test]
    fn distinct_refuses_repetition_alone() {
        assert_eq!(distinct("it", [2, 1, 3]), Ok(()));
        assert_eq!(distinct("it", [2, 1, 2]), BROKEN);
    }

    #[test]
    fn the_bound_itself_is_allowed() {
        assert_eq!(at_most("it", 3, 3), Ok(()));
        assert_eq!(
            at_most("it", 4, 3),
            Err(FormatViolation::TooLarge { what: "it", actual: 4, max: 3 })
        );
    }
}
