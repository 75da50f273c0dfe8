//! The `section!` macro declares a section's settings as a table, with one row per setting:
//!
//! ```text
//! /// What it does.
//! "key_with_unit" field: Type [Unit] = default, allowed;
//! ```
//!
//! A row generates a documented field, its default, its reference entry, and the code to load, check and
//! render it. A time is a [`Duration`](std::time::Duration) in the field and a number in the key's unit
//! outside. The macro avoids serde derives, whose errors give neither a value's source nor the allowed
//! values.

use super::reference::{Allowed, Fact};

#[derive(Debug)]
pub(super) struct SectionValues {
    pub(super) name: &'static str,
    pub(super) about: &'static str,
    pub(super) entries: Vec<SectionEntry>,
}

#[derive(Debug)]
pub(super) struct SectionEntry {
    pub(super) fact: &'static Fact,
    pub(super) value: Option<toml::Value>,
}

pub(super) trait Section {
    /// The section's TOML name.
    const NAME: &'static str;
    const ABOUT: &'static str;
    /// Its settings, in display order.
    const FACTS: &'static [Fact];

    fn values(&self) -> SectionValues;
}

/// A range of whole numbers, both ends included.
pub(super) const fn range(min: u64, max: u64) -> Allowed {
    Allowed::Range { min, max }
}

macro_rules! section {
    (
        $(#[doc = $about:literal])+
        $section:literal $name:ident {
            $(
                $(#[doc = $meaning:literal])+
                $key:literal $field:ident: $type:ty [$unit:ident] = $default:expr, $allowed:expr;
            )+
        }
    ) => {
        $(#[doc = $about])+
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct $name {
            $(
                $(#[doc = $meaning])+
                pub $field: $type,
            )+
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: $default,)+ }
            }
        }

        impl $name {
            /// Applies the values from the file and the environment.
            pub(super) fn overlay(
                &mut self,
                layers: &$crate::layers::Layers,
            ) -> Result<(), $crate::SettingsError> {
                let mut facts = <Self as $crate::section::Section>::FACTS.iter();
                $(if let Some(fact) = facts.next() {
                    layers.set(fact, &mut self.$field)?;
                })+
                Ok(())
            }
        }

        impl $crate::section::Section for $name {
            const NAME: &'static str = $section;
            const ABOUT: &'static str = concat!($($about),+).trim_ascii();
            const FACTS: &'static [$crate::reference::Fact] = &[
                $($crate::reference::Fact {
                    key: concat!($section, ".", $key),
                    unit: $crate::reference::Unit::$unit,
                    allowed: $allowed,
                    meaning: concat!($($meaning),+).trim_ascii(),
                },)+
            ];

            fn values(&self) -> $crate::section::SectionValues {
                let values = [$(
                    $crate::field::Field::value(
                        &self.$field,
                        $crate::reference::Unit::$unit,
                    ),
                )+];
                let entries = Self::FACTS.iter().zip(values).map(|(fact, value)| {
                    $crate::section::SectionEntry { fact, value: Some(value) }
                });
                $crate::section::SectionValues {
                    name: Self::NAME,
                    about: Self::ABOUT,
                    entries: entries.collect(),
                }
            }
        }
    };
}
pub(super) use section;
