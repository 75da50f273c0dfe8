//! A huge item crosses the link only if its difference may be real.

use super::*;
use crate::reconciler::round::SLOW_ITEM_BYTES;

#[test]
fn a_huge_item_is_not_sent_if_a_write_explains_its_difference() {
    let value = Some(JsonText::from_checked(&"1".repeat(SLOW_ITEM_BYTES)));
    let delta = Delta::new(Vec::new(), DeltaBody::Register(RegisterDelta(Some(value.into()))));
    let mut huge = ItemState::new(DataType::Register);
    huge.apply(Dot::new(replica("a"), 9), HybridTimestamp::new(9, 0), &delta);
    let huge = ItemCopy::State(Arc::new(huge));
    let visible = vector(&[("a", 9)]);

    let mut idle = after_mismatch(&[("k", 1)], &[("k", 2)], &visible);
    assert!(matches!(idle.handle(loaded(&visible, &[&huge])).unwrap()[..], [Output::Offer(_)]));

    let mut busy = after_mismatch(&[("k", 1)], &[("k", 2)], &vector(&[("a", 8)]));
    assert!(matches!(busy.handle(loaded(&visible, &[&huge])).unwrap()[..], [Output::Load { .. }]));
    let findings =
        Findings { spans: 1, compared_items: 1, in_flight_items: 1, ..Findings::default() };
    assert_eq!(busy.handle(loaded(&visible, &[&huge])).unwrap(), [Output::Done(findings)]);
}
