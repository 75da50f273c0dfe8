//! An index reads one part of an item at each write, and must not render the rest.

use tombolo_datatypes::{Pointer, Presence};

use crate::{COLLECTIONS, Item};

#[test]
fn a_part_equals_that_of_the_whole_text_and_is_read_alone() {
    for data_type in COLLECTIONS {
        let mut item = Item::new(data_type);
        item.change(0..300, Presence::Added).unwrap();
        let (value, _) = item.state.visible(Presence::Added).unwrap();
        let whole = value.to_json();
        for pointer in ["/1", "/01", "/x", "/tags", "/tags/1", "/tags/x", "/type", "/value/x"] {
            let pointer = Pointer::parse(pointer).unwrap();
            assert_eq!(value.at(&pointer), whole.at(pointer.segments()), "{pointer}");
            let taken = allocation_counter::measure(|| drop(value.at_most(&pointer, 3)));
            assert!(taken.bytes_total < 2_000, "{pointer} of a {data_type}");
        }
        let field = Pointer::parse(&format!("/value/{:036}", 7)).unwrap();
        assert_eq!(value.at(&field), whole.at(field.segments()));
    }
}
