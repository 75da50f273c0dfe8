//! An operator mends the first and the last word of a text. Writing it back whole would lose the formatting in
//! between, and the browser has also rewritten every line ending. So the console finds the words that changed.
//!
//! It compares lines, and then the words of the lines that differ (Myers, "An O(ND) difference algorithm", 1986).

use std::ops::Range;

/// The work of comparing two texts. Beyond it, a part that differs becomes one edit.
const COMPARISON_STEPS_MAX: usize = 2_000_000;

/// The replacement of some bytes of a text.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct TextEdit {
    pub(super) range: Range<usize>,
    pub(super) text: String,
}

/// The edits of `shown` that a text area with the content `typed` means, ascending.
pub(super) fn typed(shown: &str, typed: &str) -> Vec<TextEdit> {
    let in_browser =
        |text: &str| text.replace("\r\n", "\n").replace('\r', "\n").replace('\0', "\u{fffd}");
    // Each byte that the browser has, with its place in `shown`.
    let mut places = Vec::new();
    for (at, byte) in shown.bytes().enumerate() {
        match byte {
            b'\n' if shown[..at].ends_with('\r') => {}
            0 => places.extend([at; 3]),
            _ => places.push(at),
        }
    }
    places.push(shown.len());
    let has_crlf = shown.split_once('\n').is_some_and(|(line, _)| line.ends_with('\r'));
    let mut edits = between(&in_browser(shown), &in_browser(typed));
    for edit in &mut edits {
        edit.range = places[edit.range.start]..places[edit.range.end];
        if has_crlf {
            edit.text = edit.text.replace('\n', "\r\n");
        }
    }
    edits
}

/// The content of a text area, with the line endings of `shown`.
pub(super) fn restored(shown: &str, content: &str) -> String {
    let mut text = String::new();
    let mut done = 0;
    for edit in typed(shown, content) {
        text.extend([&shown[done..edit.range.start], &edit.text]);
        done = edit.range.end;
    }
    text + &shown[done..]
}

/// Moves edits of `old` to their places in `new`, and drops those that it has. Fails if one touches a difference.
pub(super) fn moved(mut edits: Vec<TextEdit>, old: &str, new: &str) -> Option<Vec<TextEdit>> {
    let others = between(old, new);
    edits.retain(|edit| !others.contains(edit));
    for TextEdit { range, .. } in &mut edits {
        let mut start = range.start;
        for other in others.iter().take_while(|other| other.range.start <= range.end) {
            if other.range.end >= range.start {
                return None;
            }
            start = start + other.text.len() - other.range.len();
        }
        *range = start..start + range.len();
    }
    Some(edits)
}

fn between(old: &str, new: &str) -> Vec<TextEdit> {
    let mut steps = 0;
    let mut edits = Vec::new();
    for part in compare(&lines(old), &lines(new), 0, &mut steps) {
        let start = part.range.start;
        edits.extend(compare(&words(&old[part.range]), &words(&part.text), start, &mut steps));
    }
    edits
}

fn lines(text: &str) -> Vec<&str> {
    text.split_inclusive('\n').collect()
}

/// Each character outside a word counts as one. So do those of scripts that have no spaces.
fn words(mut text: &str) -> Vec<&str> {
    let is_in_word = |letter: char| letter.is_alphanumeric() && letter < '\u{e00}';
    let mut words = Vec::new();
    while let Some(first) = text.chars().next() {
        let length = text.len() - text.trim_start_matches(is_in_word).len();
        let (word, rest) = text.split_at(length.max(first.len_utf8()));
        words.push(word);
        text = rest;
    }
    words
}

/// The edits that turn the tokens `old`, which begin at the byte `start`, into `new`.
fn compare(old: &[&str], new: &[&str], start: usize, steps: &mut usize) -> Vec<TextEdit> {
    let head = common(old, new);
    let ends = old[head..].iter().rev().zip(new[head..].iter().rev());
    let tail = ends.take_while(|(old, new)| old == new).count();
    let mut places = vec![start];
    for token in old {
        places.push(places[places.len() - 1] + token.len());
    }
    let old = &old[head..old.len() - tail];
    let new = &new[head..new.len() - tail];
    let parts = differences(old, new, steps).unwrap_or_else(|| vec![(0..old.len(), 0..new.len())]);
    let edits = parts.into_iter().rev().map(|(removed, added)| TextEdit {
        range: places[head + removed.start]..places[head + removed.end],
        text: new[added].concat(),
    });
    edits.collect()
}

fn common(old: &[&str], new: &[&str]) -> usize {
    old.iter().zip(new).take_while(|(old, new)| old == new).count()
}

/// Tokens of the old text, and those of the new one that replace them.
type Replacement = (Range<usize>, Range<usize>);

/// The fewest replacements, from the last to the first, or `None` if all is replaced or the steps run out.
fn differences(old: &[&str], new: &[&str], steps: &mut usize) -> Option<Vec<Replacement>> {
    if old.is_empty() || new.is_empty() {
        return (old == new).then(Vec::new);
    }
    // `rows[edits][removals]` is the furthest place in `old` that so many edits reach.
    let mut rows = vec![vec![0]];
    while *steps < COMPARISON_STEPS_MAX {
        let edits = rows.len();
        let before = &rows[edits - 1];
        let mut row = Vec::new();
        for removals in 0..=edits {
            let x = if is_removal(before, removals) {
                before[removals - 1] + 1
            } else {
                before[removals]
            };
            let y = x + edits - 2 * removals;
            let equal = common(old.get(x..).unwrap_or_default(), new.get(y..).unwrap_or_default());
            if x + equal == old.len() && y + equal == new.len() {
                return Some(trace_back(&rows, removals));
            }
            *steps += 1 + equal;
            row.push(x + equal);
        }
        rows.push(row);
    }
    None
}

/// True if the best way from the row `before` to so many removals ends with one.
fn is_removal(before: &[usize], removals: usize) -> bool {
    removals == before.len() || removals > 0 && before[removals - 1] >= before[removals]
}

fn trace_back(rows: &[Vec<usize>], mut removals: usize) -> Vec<Replacement> {
    let mut parts = Vec::<Replacement>::new();
    for (edits, row) in rows.iter().enumerate().rev() {
        let step = usize::from(is_removal(row, removals));
        removals -= step;
        let x = row[removals];
        let y = x + edits - 2 * removals;
        match parts.last_mut() {
            Some((old, new)) if old.start == x + step => (old.start, new.start) = (x, y),
            _ => parts.push((x..x + step, y..y + 1 - step)),
        }
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edit(range: Range<usize>, text: &str) -> TextEdit {
        TextEdit { range, text: text.to_owned() }
    }

    #[test]
    fn only_changed_words_are_replaced_and_line_endings_stay() {
        assert_eq!(
            typed("a red car\nstops", "the red car\r\nruns"),
            [edit(0..1, "the"), edit(10..15, "runs")]
        );
        assert_eq!(
            restored("a\r\nb\nc\r\0 d", "a\r\nb\r\nc\r\n\u{fffd} e\r\n"),
            "a\r\nb\nc\r\0 e\r\n"
        );
    }

    #[test]
    fn the_edits_between_any_short_texts_give_the_new_one() {
        let text =
            |bits: usize| [0, 2, 4, 6].map(|at| ["", "é", "😀", "\n"][(bits >> at) & 3]).concat();
        let texts: std::collections::BTreeSet<_> = (0..256).map(text).collect();
        for old in &texts {
            for new in &texts {
                assert_eq!(restored(old, new), *new, "{old:?}");
            }
        }
    }

    #[test]
    fn edits_move_past_other_changes_unless_they_touch() {
        let onto = |new| moved(typed("a red car", "a red bus"), "a red car", new);
        assert_eq!(onto("one red car"), Some(vec![edit(8..11, "bus")]));
        assert_eq!(onto("a red bus"), Some(Vec::new()));
        assert_eq!(onto("a red van"), None);
    }

    #[test]
    fn a_rewritten_text_becomes_one_edit() {
        let new = "b ".repeat(2_000);
        assert_eq!(typed(&"a ".repeat(2_000), &new), [edit(0..3_999, new.trim())]);
    }
}
