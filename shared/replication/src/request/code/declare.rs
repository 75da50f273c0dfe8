//! This macro turns the rows of the [table](super::table) into the enum of codes and its two lookup tables.

macro_rules! error_codes {
    ($([$section:literal] $(
        $code:ident($name:literal, $($status:literal)|+, $($outcome:ident)|+, $persistence:ident, $title:literal)
            meaning: $meaning:literal
            $(, remedy: $remedy:literal)?
            $(, see: $see:literal)?
    )*)*) => {
        /// The kind of a failure, in every protocol.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum ErrorCode {
            $($(#[doc = $title] $code,)*)*
        }

        impl ErrorCode {
            /// All codes, in the order of the manual.
            pub const ALL: &[Self] = &[$($(Self::$code,)*)*];
        }

        pub(super) static ROWS: &[CodeRow] = &[$($(CodeRow {
            name: $name,
            statuses: &[$($status),+],
            outcomes: &[$(RequestOutcome::$outcome),+],
            persistence: Persistence::$persistence,
            title: $title,
            remedy: concat!($($remedy)?),
        },)*)*];

        /// The manual's texts are apart from the rows, so that the linker can leave them out of the server.
        pub(super) static EXPLANATIONS: &[CodeExplanation] =
            &[$($(CodeExplanation { section: $section, meaning: $meaning, see: concat!($($see)?) },)*)*];
    };
}

pub(super) use error_codes;
