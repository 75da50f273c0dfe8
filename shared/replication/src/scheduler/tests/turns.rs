//! These tests make messages wait for turns and for preparations.

use super::*;

fn medium(name: &'static str, work: usize) -> Write {
    Write { work, ..write(name, name) }
}

fn long(name: &'static str, key: &'static str) -> Write {
    Write { work: 500, ..write(name, key) }
}

fn turn(driver: &mut Driver) -> String {
    driver.scheduler.begin_turn();
    driver.poll().replace(" { shares_commit: false }", "").replace(" { shares_commit: true }", "+")
}

fn end_preparation(driver: &mut Driver) -> String {
    let held = driver.preparing.take().unwrap();
    driver.hold(held, Wait::Staging);
    driver.poll()
}

#[test]
fn a_small_write_passes_those_that_wait_for_a_turn_and_turns_share_a_commit() {
    let mut driver = Driver::new(&[]);
    assert_eq!(
        driver.send(&[medium("a", 60), medium("b", 60), medium("c", 60), write("d", "k")]),
        "a InTurn; PostTurn; b waits MediumTurn; SetTimer; c waits MediumTurn; d AtOnce"
    );
    assert_eq!(turn(&mut driver), "b InTurn; EndTurn+; PostTurn");
    assert_eq!(turn(&mut driver), "c InTurn; EndTurn; PostTurn");
    assert_eq!(turn(&mut driver), "EndTurn");
}

#[test]
fn less_work_goes_first_until_it_has_had_its_share() {
    let mut driver = Driver::new(&[]);
    driver.send(&[medium("first", 50), medium("L", 100)]);
    let mut order = String::new();
    for _ in 0..4 {
        driver.send(&[medium("s", 50)]);
        order.extend(turn(&mut driver).chars().next());
    }
    assert_eq!(order, "ssLs");
}

#[test]
fn the_writers_of_a_prepared_item_wait_and_go_before_the_next_preparation() {
    let mut driver = Driver::new(&[]);
    assert_eq!(
        driver.send(&[long("a", "hot"), long("b", "hot"), write("c", "hot"), write("d", "k")]),
        "a Prepare; b waits LongTurn; SetTimer; c waits Preparation; d AtOnce"
    );
    assert_eq!(end_preparation(&mut driver), "a waits Staging; PostTurn");
    assert_eq!(turn(&mut driver), "a staged; EndTurn; PostTurn");
    assert_eq!(turn(&mut driver), "c AtOnce; b Prepare; EndTurn");
}

#[test]
fn medium_messages_take_turns_during_a_preparation() {
    let mut driver = Driver::new(&[]);
    driver.send(&[long("a", "1"), long("b", "2"), medium("c", 60), medium("d", 60)]);
    assert_eq!(turn(&mut driver), "d InTurn; EndTurn; PostTurn");
    assert_eq!(turn(&mut driver), "EndTurn");
}

#[test]
fn horizons_wait_from_the_second_preparation_on_and_the_leader_does_the_fifth_itself() {
    let mut driver = Driver::new(&[]);
    driver.outdates = true;
    driver.send(&[long("a", "k")]);
    let mut rounds = Vec::new();
    for _ in 0..4 {
        let delays_horizons = driver.scheduler.delays_horizons();
        end_preparation(&mut driver);
        rounds.push(format!("{delays_horizons}: {}", turn(&mut driver)));
    }
    let again = "true: a Prepare; EndTurn";
    let last = "true: a InTurn; EndTurn; PostTurn";
    assert_eq!(rounds, ["false: a Prepare; EndTurn", again, again, last]);
    assert!(!driver.scheduler.delays_horizons());
}

#[test]
fn turns_wait_for_the_state_file_for_thirty_seconds_at_most() {
    let mut driver = Driver::new(&[]);
    driver.pressure.backlog = Backlog::Low;
    assert_eq!(driver.send(&[medium("a", 60)]), "a waits MediumTurn; SetTimer");
    driver.timer(0);
    assert_eq!(driver.timer(29_999), "SetTimer");
    assert_eq!(driver.timer(30_000), "PostTurn; SetTimer");
    assert_eq!(turn(&mut driver), "a InTurn; EndTurn; PostTurn");
    turn(&mut driver);
    driver.store_layer(Backlog::Low);
    assert_eq!(driver.send(&[medium("b", 60)]), "b waits MediumTurn");
    assert_eq!(driver.store_layer(Backlog::None), "PostTurn");
}

#[test]
fn nearly_full_layers_take_only_the_smallest_writes_at_once() {
    let mut driver = Driver::new(&[]);
    driver.pressure.backlog = Backlog::High;
    assert_eq!(
        driver.send(&[medium("a", 2), medium("b", 3)]),
        "a AtOnce; b waits MediumTurn; SetTimer"
    );
}
