//! These tests make messages wait for loads, for the cache and for memory.

use super::*;

fn begin_row_load(driver: &mut Driver) -> Vec<&'static str> {
    let Some(id) = driver.scheduler.begin_row_load() else { return Vec::new() };
    driver.scheduler.waiting_for(Wait::SharedLoad(id)).map(|write| write.name).collect()
}

#[test]
fn the_writers_of_a_large_item_share_one_load_and_others_pass_them() {
    let mut driver = Driver::new(&[("large", Item::OnDisk(500))]);
    assert_eq!(
        driver.send(&[write("a", "large"), write("b", "large"), write("c", "k")]),
        "a waits OwnLoad(1); SetTimer; b waits SharedLoad(1); c AtOnce"
    );
    assert_eq!(driver.scheduler.waiting_for_storage(), 2);
    assert_eq!(driver.end_load(1, &["large"]), "a AtOnce; b AtOnce");
}

#[test]
fn loads_that_exceed_the_cache_together_run_in_their_order_and_a_tiny_one_passes() {
    let sizes = [("1", 700), ("2", 700), ("3", 200), ("tiny", 5)];
    let mut driver = Driver::new(&sizes.map(|(key, bytes)| (key, Item::OnDisk(bytes))));
    assert_eq!(
        driver.send(&[write("a", "1"), write("b", "2"), write("c", "3"), write("d", "tiny")]),
        "a waits OwnLoad(1); SetTimer; b waits Cache; c waits Cache; d waits OwnLoad(2)"
    );
    assert_eq!(driver.end_load(2, &["tiny"]), "d AtOnce; b waits Cache");
    assert_eq!(driver.end_load(1, &["1"]), "a AtOnce; b waits OwnLoad(3); c waits OwnLoad(4)");
}

#[test]
fn no_write_renews_a_pin_while_a_load_waits_for_pins_to_end() {
    let mut driver = Driver::new(&[("hot", Item::Pinned), ("cold", Item::OnDisk(700))]);
    driver.pressure.pinned = PinnedBytes::of(700);
    assert!(!driver.scheduler.delays_large_writes(&driver.pressure));
    assert_eq!(
        driver.send(&[write("a", "hot"), write("b", "cold"), write("c", "hot"), write("d", "k")]),
        "a AtOnce; b waits Cache; SealLayer; SetTimer; c waits Cache; SealLayer; d AtOnce"
    );
    assert!(driver.scheduler.delays_large_writes(&driver.pressure));
    assert_eq!(driver.timer(100), "SetTimer");
    assert_eq!(driver.store_layer(Backlog::None), "b waits OwnLoad(1); c AtOnce");
}

#[test]
fn a_message_that_waits_for_memory_holds_up_no_other_load() {
    let mut driver = Driver::new(&[("1", Item::OnDisk(5_000)), ("2", Item::OnDisk(700))]);
    driver.send(&[write("a", "1"), write("b", "2")]);
    let owner = driver.scheduler.end_load(LoadId(1)).owner.unwrap();
    driver.hold(owner, Wait::Memory(LoadId(1)));
    assert_eq!(driver.poll(), "a waits Memory(1); b waits OwnLoad(2)");
    let owner = driver.scheduler.end_wait_for_memory(LoadId(1)).unwrap();
    driver.start(owner);
    assert_eq!(driver.end_load(2, &["2"]), "a waits Cache; b AtOnce; a waits OwnLoad(3)");
}

#[test]
fn one_load_reads_the_rows_of_all_that_wait_and_later_ones_share_the_next() {
    let mut driver = Driver::new(&["1", "2", "3"].map(|key| (key, Item::InDatabase)));
    assert_eq!(
        driver.send(&[write("a", "1"), write("b", "2"), write("c", "k")]),
        "a waits Rows; ScheduleCommit; SetTimer; b waits Rows; ScheduleCommit; c AtOnce"
    );
    assert_eq!(begin_row_load(&mut driver), ["a", "b"]);
    assert_eq!(driver.send(&[write("d", "3")]), "d waits Rows; ScheduleCommit; LoadRows");
    assert_eq!(begin_row_load(&mut driver), [""; 0]);
    assert_eq!(driver.scheduler.waiting_for_storage(), 0);
    assert_eq!(driver.end_load(1, &["1", "2"]), "a AtOnce; b AtOnce; ScheduleCommit");
    assert_eq!(begin_row_load(&mut driver), ["d"]);
}

#[test]
fn a_message_whose_rows_never_arrive_is_loaded_alone_and_then_runs_without_them() {
    let mut driver = Driver::new(&[("cold", Item::InDatabase)]);
    driver.send(&[write("a", "cold"), write("b", "cold")]);
    let mut loads = Vec::new();
    let mut last = String::new();
    for id in 1..=4 {
        loads.push(begin_row_load(&mut driver).concat());
        last = driver.end_load(id, &[]);
    }
    assert_eq!(loads, ["ab", "ab", "a", "a"]);
    assert_eq!(last, "a AtOnce; ScheduleCommit");
}

#[test]
fn messages_go_on_sharing_loads_of_rows_while_each_load_serves_the_first() {
    let keys = ["a", "b", "c", "d"];
    let mut driver = Driver::new(&keys.map(|key| (key, Item::InDatabase)));
    driver.send(&keys.map(|key| write(key, key)));
    let mut loads = Vec::new();
    for (id, key) in (1..).zip(keys) {
        loads.push(begin_row_load(&mut driver).concat());
        driver.end_load(id, &[key]);
    }
    assert_eq!(loads, ["abcd", "bcd", "cd", "d"]);
}

#[test]
fn a_message_that_has_got_room_does_not_lose_it_in_a_wait_for_rows() {
    let mut driver = Driver::new(&[]);
    driver.pressure.backlog = Backlog::Full;
    driver.send(&[write("a", "k")]);
    driver.items.push(("k", Item::InDatabase));
    assert_eq!(driver.store_layer(Backlog::None), "a AtOnce");
}

#[test]
#[should_panic(expected = "a message waits only for a running load")]
fn a_wait_that_no_load_would_end_is_a_panic() {
    let mut driver = Driver::new(&[]);
    driver.scheduler.hold(Ticket::new(Sender::Writer), write("a", "k"), Wait::OwnLoad(LoadId(1)));
    driver.poll();
}
