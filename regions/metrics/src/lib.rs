//! This crate declares metrics, and encodes them for Prometheus.
//!
//! One process may run many regions, as a simulation does, so there is no global registry. Each part owns its
//! instruments, and declares them with [`metrics!`]. A scrape hands a [`Page`] to each part, which adds its metrics.
//! A value that the region knows anyway, such as the number of members, needs no instrument: the scrape reads it.
//!
//! Recording takes no lock and no allocation. No label holds a table or a key.

mod instruments;
mod page;

pub use prometheus::proto::MetricType;
pub use prometheus::{Histogram, IntCounter, IntGauge};

pub use self::instruments::{CountHistogram, Instrument, UintGauge};
pub use self::page::{Family, Page, Section};

/// Declares a struct of instruments, with one row for each metric.
///
/// A row gives the help text, the [`Instrument`], the name, and a field for each value of its label. A section is a
/// heading in the manual. Fields in the struct's own braces appear on no page.
///
/// ```
/// use tombolo_metrics::{IntCounter, IntGauge, Page, metrics};
///
/// metrics! {
///     /// The instruments of a shop.
///     pub struct ShopMetrics {}
///
///     section "Shop" {
///         /// Open carts.
///         IntGauge "shop_carts" => carts;
///         /// Orders, by result: paid or refused.
///         IntCounter "shop_orders_total" =>
///             paid { result = "paid" },
///             refused { result = "refused" };
///     }
/// }
///
/// let shop = ShopMetrics::default();
/// shop.paid.inc();
/// let mut page = Page::default();
/// shop.report(&mut page);
/// assert!(page.encode().contains("shop_orders_total{result=\"paid\"} 1"));
/// ```
#[macro_export]
macro_rules! metrics {
    (
        $(#[$attribute:meta])*
        $visibility:vis struct $set:ident {
            $($(#[$unlisted_attribute:meta])* $unlisted:ident: $unlisted_instrument:ident,)*
        }
        $(section $title:literal {$(
            $(#[doc = $help:literal])+
            $instrument:ident $name:literal => $($field:ident $({ $label:ident = $value:literal })?),+;
        )+})+
    ) => {
        $(#[$attribute])*
        #[derive(Clone, Debug)]
        $visibility struct $set {
            $($(#[$unlisted_attribute])* $visibility $unlisted: $unlisted_instrument,)*
            $($($(
                #[doc = concat!("A series of `", $name, "`.")]
                $visibility $field: $instrument,
            )+)+)+
        }

        impl Default for $set {
            fn default() -> Self {
                Self {
                    $($unlisted: $crate::Instrument::unnamed(),)*
                    $($($($field: $crate::Instrument::unnamed(),)+)+)+
                }
            }
        }

        impl $set {
            /// Adds the present values to `page`.
            $visibility fn report(&self, page: &mut $crate::Page) {$(
                let section = page.section($title);
                $(
                    let kind = <$instrument as $crate::Instrument>::KIND;
                    let family = section.family(kind, $name, concat!($($help),+).trim_start());
                    $(family.instrument(&[$((stringify!($label), $value))?], &self.$field);)+
                )+
            )+}
        }
    };
}
