//! A short operation can become a large delta. Its estimate says so beforehand, and its building stops at the limit.

use tombolo_datatypes::{DataType, Operation, OperationError};

use crate::{Item, fields, list, patch, put};

/// Returns operations that become many times their size.
fn inflating() -> [(DataType, Operation); 4] {
    let pointers: Vec<_> = (0..50).map(|id| format!(r#""/{id}{}":1"#, "/".repeat(60))).collect();
    [
        (DataType::Set, put(&format!("[{}]", list(0..1_000, "")))),
        (DataType::Document, put(&format!(r#"{{"tags":[{}]}}"#, list(0..1_000, "")))),
        (
            DataType::Document,
            put(&format!(r#"{{"{}":{{{}}}}}"#, "n".repeat(2_000), list(0..300, ":1"))),
        ),
        (DataType::Document, patch(&format!(r#"{{"set":{{{}}}}}"#, pointers.join(",")))),
    ]
}

fn peak_bytes(run: impl FnOnce()) -> usize {
    allocation_counter::measure(run).bytes_max.try_into().unwrap()
}

#[test]
fn an_estimate_covers_the_delta_and_the_new_cells() {
    for (data_type, operation) in inflating() {
        let mut item = Item::new(data_type);
        let estimate = operation.memory_bytes(data_type, &fields(), &item.limits);
        let peak = peak_bytes(|| drop(item.write(operation).unwrap()));
        assert!((peak..8 * peak).contains(&estimate), "{estimate} for {peak}");
    }
}

#[test]
fn a_delta_is_built_only_as_far_as_its_room() {
    for (data_type, operation) in inflating() {
        let mut item = Item::new(data_type);
        let delta = item.clone().write(operation.clone()).unwrap();
        item.limits.room_bytes = 5_000;
        let refusal = Err(OperationError::TooLarge { bytes_max: 5_000 });
        let peak = peak_bytes(|| assert_eq!(item.write(operation.clone()), refusal));
        assert!(peak < 200_000, "{peak}");
        item.limits.room_bytes = delta.bytes();
        assert_eq!(item.write(operation), Ok(delta));
    }
}
