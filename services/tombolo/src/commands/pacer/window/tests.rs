//! These tests drive the window in virtual time.

use super::*;

const BATCH_BYTES: u64 = 512 << 10;
const MB: u64 = 1_000_000;

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

fn behind(region: &str, written: u64, received: u64) -> BacklogEntryBody {
    BacklogEntryBody { region: region.to_owned(), replica: "us:1:0".to_owned(), written, received }
}

fn regions(names: &[&str]) -> BTreeSet<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}

struct Load {
    window: SendWindow,
    now: Instant,
}

impl Load {
    fn new() -> Self {
        let now = Instant::now();
        Self { window: SendWindow::new(now), now }
    }

    fn step(&mut self) -> Step {
        self.window.next_step(self.now, BATCH_BYTES)
    }

    #[track_caller]
    fn write(&mut self, bytes: u64) {
        let Step::Send(write) = self.window.next_step(self.now, bytes) else { panic!("no room") };
        self.window.record_written(write);
    }

    #[track_caller]
    fn poll_after(&mut self, time: Duration, backlog: &[BacklogEntryBody]) -> Option<Notice> {
        self.now += time;
        let Step::Poll(poll) = self.step() else { panic!("no poll") };
        self.window.record_backlog(self.now, poll, backlog.to_vec())
    }
}

struct Outcome {
    duration: Duration,
    /// The longest time for which the link's queue would have delayed another write.
    queue: Duration,
}

/// Loads `bytes` over one link. The region writes 50 MB in a second.
fn simulate(bytes: u64, link_bytes_per_s: u64, round_trip: Duration) -> Outcome {
    let mut load = Load::new();
    let began = load.now;
    let mut idle_at = began;
    let mut acknowledged_at = Vec::new();
    let mut queue = Duration::ZERO;
    while load.window.sent_bytes < bytes {
        let request_bytes = load.window.request_bytes().min(BATCH_BYTES);
        let time_at = |bytes_per_s| Duration::from_micros(request_bytes * 1_000_000 / bytes_per_s);
        match load.window.next_step(load.now, request_bytes) {
            Step::Send(write) => {
                load.now += time_at(50 * MB);
                load.window.record_written(write);
                idle_at = idle_at.max(load.now) + time_at(link_bytes_per_s);
                acknowledged_at.push(idle_at + round_trip);
                queue = queue.max(idle_at - load.now);
            }
            Step::Poll(poll) => {
                let written = acknowledged_at.len() as u64;
                let received = acknowledged_at.partition_point(|at| *at <= load.now) as u64;
                let entry = (received < written).then(|| behind("eu", written, received));
                load.window.record_backlog(load.now, poll, entry.into_iter().collect());
            }
            Step::Wait => load.now += POLL_INTERVAL,
        }
    }
    Outcome { duration: load.now - began, queue }
}

#[test]
fn a_slow_link_stays_busy_and_its_queue_stays_short() {
    for link_bytes_per_s in [MB / 4, MB, 2 * MB, 10 * MB] {
        let Outcome { duration, queue } =
            simulate(30 * link_bytes_per_s, link_bytes_per_s, ms(150));
        assert!(queue <= ms(2_000), "{link_bytes_per_s}: {queue:?}");
        assert!(duration <= ms(35_000), "{link_bytes_per_s}: {duration:?}");
    }
}

#[test]
fn a_long_round_trip_delays_only_the_start() {
    let unpaced = ms(20_000);
    let Outcome { duration, .. } = simulate(1_000 * MB, 100 * MB, ms(300));
    assert!(duration <= unpaced + ms(3_000), "{duration:?} against {unpaced:?}");
}

#[test]
fn a_small_load_never_polls() {
    let mut load = Load::new();
    for _ in 0..REQUEST_BYTES_MIN >> 10 {
        load.write(1 << 10);
        load.now += LAG_MAX;
    }
    assert!(matches!(load.step(), Step::Poll(_)));
}

#[test]
fn the_window_holds_what_arrives_in_a_second() {
    let mut load = Load::new();
    load.write(BATCH_BYTES);
    load.poll_after(ms(10), &[behind("eu", 1, 0)]);
    assert_eq!(load.step(), Step::Wait);
    // Later writes of other clients do not count.
    load.poll_after(ms(190), &[behind("eu", 9, 1)]);
    assert_eq!(load.window.size_bytes, 5 * BATCH_BYTES);
    (0..5).for_each(|_| load.write(BATCH_BYTES));
    load.poll_after(ms(0), &[behind("eu", 14, 1)]);
    load.poll_after(ms(20_000), &[]);
    assert_eq!(load.window.size_bytes, WINDOW_BYTES_MIN);
}

#[test]
fn a_write_of_over_a_second_ago_closes_a_window_that_has_room() {
    let mut load = Load::new();
    let backlog = [behind("ap", 1, 0), behind("eu", 1, 0)];
    load.write(REQUEST_BYTES_MIN);
    load.poll_after(OPEN_POLL_INTERVAL, &backlog);
    assert_eq!(load.poll_after(LAG_MAX, &backlog), None);
    load.write(1);
    assert_eq!(load.poll_after(ms(1), &backlog), None);
    assert_eq!(load.step(), Step::Wait);
    assert_eq!(load.poll_after(LAG_MAX, &backlog[1..]), Some(Notice::Waiting(regions(&["eu"]))));
    assert_eq!(load.poll_after(LAG_MAX, &backlog[1..]), None);
    // The region has caught up, or has gone down.
    load.poll_after(POLL_INTERVAL, &[]);
    load.write(1);
}

#[test]
fn a_region_that_receives_nothing_is_given_up_and_the_others_are_not() {
    let mut load = Load::new();
    load.write(BATCH_BYTES);
    load.poll_after(ms(0), &[behind("ap", 1, 0), behind("eu", 1, 0)]);
    let notice = load.poll_after(WAIT_MAX + ms(1), &[behind("ap", 1, 0)]);
    assert_eq!(notice, Some(Notice::GivingUp(regions(&["ap"]))));
    load.write(BATCH_BYTES);
    load.poll_after(ms(0), &[behind("ap", 2, 0), behind("eu", 2, 1)]);
    assert_eq!(load.step(), Step::Wait);
    load.poll_after(POLL_INTERVAL, &[behind("ap", 2, 0)]);
    load.write(BATCH_BYTES);
}

#[test]
fn a_refused_write_and_a_failed_poll_leave_the_window_open() {
    let mut load = Load::new();
    let Step::Send(mut write) = load.step() else { panic!("no room") };
    assert_eq!(load.step(), Step::Wait);
    load.window.cancel(&mut write);
    load.window.record_written(write);
    load.write(BATCH_BYTES);
    let Step::Poll(poll) = load.step() else { panic!("no poll") };
    assert_eq!(load.step(), Step::Wait);
    load.window.record_failure(poll);
    load.write(BATCH_BYTES);
    assert_eq!(load.window.size_bytes, WINDOW_BYTES_MIN);
}
