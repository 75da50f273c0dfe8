//! Tests handwritten tables and spreadsheet exports.

use std::io;

use super::*;

fn open<'a>(text: &'a str, key: &str, cells: Cells) -> Result<CsvTable<&'a [u8]>, LocatedFault> {
    let table = |cells| {
        let mut text = BufReader::new(text.as_bytes());
        io::BufRead::fill_buf(&mut text).unwrap();
        CsvTable::new(text, key, cells, Quoting::Assumed)
    };
    table(table(cells)?.typing())
}

fn notes(text: &str, cells: Cells) -> Vec<String> {
    let mut table = open(text, "key", cells).unwrap();
    while table.next_item().unwrap().is_some() {}
    table.notes()
}

fn read_as(text: &str, key: &str, cells: Cells) -> Result<Vec<String>, String> {
    let mut table = open(text, key, cells).map_err(|error| error.to_string())?;
    let mut items = Vec::new();
    while let Some(item) = table.next_item().map_err(|error| error.to_string())? {
        items.push(item.to_json().as_str().to_owned());
    }
    Ok(items)
}

fn items(text: &str) -> Vec<String> {
    read_as(text, "key", Cells::Inferred).unwrap()
}

fn refused(text: &str) -> String {
    read_as(text, "key", Cells::Inferred).unwrap_err()
}

#[test]
fn a_row_is_an_object_or_a_value_alone() {
    let ann = r#"{"key":"ann","value":{"age":41,"city":"Bern, CH"}}"#;
    for text in [
        "key,age,city\nann,41,\"Bern, CH\"\n",
        "key;age;city\r\nann;41;Bern, CH\r\n",
        "age\tkey\tcity\n41\tann\tBern, CH",
        "age|key|city\n41|ann|Bern, CH",
        "key,age,city,\n,,,\nann,41,\"Bern, CH\",\n\n,,,\n",
        "\"key\",\"age\",\"city\"\r\"ann\",\"41\",\"Bern, CH\"\r",
    ] {
        assert_eq!(items(text), [ann], "{text}");
    }
    assert_eq!(
        items("key,value\na/b,1\n007,x\n"),
        [r#"{"key":"a/b","value":1}"#, r#"{"key":"007","value":"x"}"#]
    );
    assert_eq!(items("key,value\n"), [""; 0]);
}

#[test]
fn the_key_is_in_the_column_that_was_named() {
    let text = "id;name;value\n01;Ann;1,5\n";
    let read = read_as(text, "id", Cells::Inferred).unwrap();
    assert_eq!(read, [r#"{"key":"01","value":{"name":"Ann","value":"1,5"}}"#]);
    assert_eq!(
        refused(text),
        "line 1: the header has no column \"key\"; choose one with --key: id, name, value"
    );
}

#[test]
fn all_strings_reads_every_cell_as_text() {
    let text = "key,a,b:json\nk,1,true\n";
    assert_eq!(items(text), [r#"{"key":"k","value":{"a":1,"b":true}}"#]);
    let texts = read_as(text, "key", Cells::Texts).unwrap();
    assert_eq!(texts, [r#"{"key":"k","value":{"a":"1","b:json":"true"}}"#]);
    // An export writes keys as JSON if one of them looks like a formula.
    let texts = read_as("key:json,a\n\"\"\"=k\"\"\",1\n", "key", Cells::Texts).unwrap();
    assert_eq!(texts, [r#"{"key":"=k","value":{"a":"1"}}"#]);
}

#[test]
fn columns_of_numbers_and_texts_are_named() {
    let text = "key,zip,age,city,on\n01,01234,41,Bern,true\n2,90210,,Ulm,x\n3,,7,Rom,\n";
    let note = "numbers and strings are mixed in these columns: zip; pass --all-strings to load \
        every cell as a string";
    assert_eq!(notes(text, Cells::Inferred), [note]);
    assert_eq!(notes(text, Cells::Texts), [""; 0]);
}

#[test]
fn quoted_cells_are_text_if_the_file_leaves_any_number_bare() {
    let a = r#"{"key":"a","value":{"zip":"90210","code":"12E345","on":"true","n":""}}"#;
    for last in ["5", "TRUE", "2,5"] {
        let text = format!(
            "key;zip;code;on;n\r\n\r\n\"a\";\"90210\";\"12E345\";\"true\";\r\n\
             \"b\";\"x;\"\"\n\";\"7\";\"\";{last}\r\n"
        );
        assert_eq!(items(&text)[0], a, "{last}");
        assert!(items(&text)[1].contains(r#""code":"7""#), "{last}");
    }
    assert_eq!(items("key,a,b\nk,\"1\",2\n"), [r#"{"key":"k","value":{"a":"1","b":2}}"#]);
    assert_eq!(items("key,value\n1,\"2\"\n"), [r#"{"key":"1","value":"2"}"#]);
    assert_eq!(items("key,a:json,b\nk,\"1\",2\n"), [r#"{"key":"k","value":{"a":1,"b":2}}"#]);
}

#[test]
fn a_file_that_quotes_everything_has_numbers_and_a_note_names_them() {
    let text = "key,age,city,more\n\"1\",\"41\",\"Bern\",\n";
    assert_eq!(items(text), [r#"{"key":"1","value":{"age":41,"city":"Bern","more":""}}"#]);
    let note = "quoted cells were read as numbers in these columns: age; pass --all-strings to \
        load every cell as a string";
    assert_eq!(notes(text, Cells::Inferred), [note]);
}

#[test]
fn narrower_rows_above_the_header_are_skipped_with_a_note() {
    for (above, separator, line) in [
        ("Customers,,\r\n,,\r\n", ",", 3),
        ("Key\r\rPrinted,2024\r", ",", 4),
        ("\"Q1\" report\n\"two\nlines\"\n", "\t", 4),
        ("North, South, East, West\n", ";", 2),
        ("sep=;\n;;Customers\n", ";", 3),
    ] {
        let text = above.to_owned() + &"key,name,city\na,Ann,Cork\n".replace(',', separator);
        assert_eq!(items(&text), [r#"{"key":"a","value":{"name":"Ann","city":"Cork"}}"#]);
        let note = format!("the header is on line {line}; the rows above are skipped");
        assert_eq!(notes(&text, Cells::Inferred), [note]);
        assert!(
            refused(&(text + "b\n"))
                .starts_with(&format!("line {}: wrong number of cells", line + 2))
        );
    }
    assert_eq!(notes("\n,\nkey,a\nx,1\n", Cells::Inferred), [""; 0]);
}

#[test]
fn a_refusal_names_the_line_of_the_header() {
    assert_eq!(
        refused("Customers;;\nPrinted;2024;\n\nid;name;city\n1;Ann;Cork\n"),
        "line 4: the header has no column \"key\"; choose one with --key: id, name, city"
    );
    for text in ["Printed,2024\nkey,value\na,1\n", "id;word\n1;lock,key\n2;door,bolt\n"] {
        assert_eq!(
            refused(text),
            "line 2: this row has the column \"key\", but line 1 could be the header too; remove \
             the lines above this row, or choose a column of line 1 with --key"
        );
    }
}

#[test]
fn a_column_of_json_holds_what_plain_cells_cannot() {
    let text = "key:json,value:json,siblings:json\n\"\"\"=a\"\"\",\"[1,{\"\"x\"\":null}]\",\n\
                7,,\"[{\"\"value\"\":1},{\"\"value\"\":2}]\"\n";
    assert_eq!(
        items(text),
        [
            r#"{"key":"=a","value":[1,{"x":null}]}"#,
            r#"{"key":"7","siblings":[{"value":1},{"value":2}]}"#
        ]
    );
    assert_eq!(items("key,a:json,b:json\nk,,2\n"), [r#"{"key":"k","value":{"b":2}}"#]);
    assert_eq!(
        refused("key,a:json\nk,x\n"),
        "line 2: invalid JSON in the column \"a\": unexpected character"
    );
}

#[test]
fn invalid_rows_are_reported_with_their_line() {
    for (text, expected) in [
        ("key,a\nx,1\ny\n", "line 3: wrong number of cells: this row has 1, the header has 2"),
        ("key,a\r\nx,1\r\n\r\ny,1,2\r\n", "line 4: wrong number of cells: this row has 3"),
        ("key,a\n,1\n", "line 2: the key is empty"),
        ("key,a\nx,1\nx,2\n", "line 3: the key \"x\" appears twice, first on line 2"),
        ("key,value:json\nx,1\ny,\n", "line 3: the item has no `value` field"),
        ("key,value:json,a:json\nx,1,2\ny,1,\n", "line 3: some rows have only a key and `value`"),
        ("key,a,a\n", "line 1: two columns are named \"a\""),
        ("key,a,key\n", "line 1: two columns are named \"key\""),
        ("key\nx\n", "line 1: the file has only a key column"),
        ("key,a,\nx,1,2\n", "line 2: column 3 has a value, but no name"),
        ("key,a\nx,\"1\ny,2\nz,3\n", "line 2: a quote in this row is never closed"),
        (
            "KEY  WRITTEN AT  WRITTEN IN  VALUE\nx    2026        a           1\n",
            "line 1: cannot load the table output of a command",
        ),
        ("hello\n", "line 1: the header has no column \"key\"; choose one with --key: hello"),
    ] {
        assert!(refused(text).starts_with(expected), "{text}: {}", refused(text));
    }
}

#[test]
fn names_ignore_case_and_the_separator_may_be_declared() {
    let ann = [r#"{"key":"ann","value":1}"#];
    assert_eq!(items("KEY,Value\nann,1\n"), ann);
    assert_eq!(items("sep=|\r\nkey|value\r\nann|1\r\n"), ann);
    assert_eq!(
        refused("sep=;\nkey;value\nann\n"),
        "line 3: wrong number of cells: this row has 1, the header has 2"
    );
    assert_eq!(items("Key,key,a\nx,ann,1\n"), [r#"{"key":"ann","value":{"Key":"x","a":1}}"#]);
    assert!(refused("Key,KEY,a\n").contains("has no column \"key\""));
}

/// Returns the values and the notes of a table whose key is in the first column.
fn load(text: &str, quoting: Quoting) -> Result<(Vec<String>, Vec<String>), String> {
    let key = if text.starts_with("key") { "key" } else { "id" };
    let mut text = BufReader::new(text.as_bytes());
    io::BufRead::fill_buf(&mut text).unwrap();
    let mut table =
        CsvTable::new(text, key, Cells::Texts, quoting).map_err(|error| error.to_string())?;
    let mut values = Vec::new();
    while let Some(item) = table.next_item().map_err(|error| error.to_string())? {
        let item: serde_json::Value = serde_json::from_str(item.to_json().as_str()).unwrap();
        values.push(item["value"]["title"].as_str().unwrap().to_owned());
    }
    Ok((values, table.notes()))
}

/// Writes each title as it is into a row of TSV.
fn tsv(titles: &[&str]) -> String {
    let rows = titles.iter().enumerate().map(|(id, title)| format!("{id}\t{title}\t1981\n"));
    core::iter::once("id\ttitle\tyear\n".to_owned()).chain(rows).collect()
}

#[test]
fn tsv_with_a_stray_quote_is_refused_and_loads_without_quoting() {
    for (titles, fault) in [
        (&["a", "\"Live", "b", "Mix 12\"", "c"][..], "quotes join several lines"),
        (&["a", "\"", "\""], "quotes join several lines"),
        (&["a", "\"Live\" at the harbour"], "text after a closing quote"),
        (&["a", "\"Live", "The \"Best\""], "text after a closing quote"),
        (&["a", " \"Live\""], "spaces before a quote"),
        (&["a", "\"Live"], "a quote in this row is never closed"),
    ] {
        for end in ["\n", "\r\n", "\r", "\n\n"] {
            let text = tsv(titles).replace('\n', end);
            let refused = load(&text, Quoting::Assumed).unwrap_err();
            let line = if end == "\n\n" { 5 } else { 3 };
            assert!(refused.starts_with(&format!("line {line}: {fault}")), "{refused}");
            assert!(refused.contains("pass --quoting none"), "{refused}");
            let (loaded, notes) = load(text.trim_end(), Quoting::Off).unwrap();
            assert_eq!(loaded, titles);
            assert_eq!(notes, [""; 0]);
        }
    }
}

#[test]
fn stray_quotes_in_other_places_name_the_option() {
    for text in [
        "id\ttitle\tsize\n1\t\"Live\t12\"\n",
        "id\ttitle\tsize\n1\t\"Live\t7\n2\tMix\t12\"\n",
        "id\ttitle\t\"size\n1\tMix\t12\"\n",
        "id,title\n1,\"Live\" at the harbour\n",
    ] {
        let refused = load(text, Quoting::Assumed).unwrap_err();
        assert!(refused.contains("pass --quoting none"), "{text}: {refused}");
        assert_eq!(load(text, Quoting::Off).unwrap().0.len(), text.lines().count() - 1);
    }
}

#[test]
fn quoted_tsv_keeps_tabs_and_line_breaks_in_its_cells() {
    for title in ["a\tb", "a\nb", "a\tb\r\nc", "a\n", "\"Live\" at the harbour"] {
        let text = tsv(&["\"Bern, CH\"", &format!("\"{}\"", title.replace('"', "\"\""))]);
        let titles = vec!["Bern, CH".to_owned(), title.to_owned()];
        assert_eq!(load(&text, Quoting::Assumed), Ok((titles, vec![])));
    }
}

#[test]
fn lines_that_could_be_rows_stay_one_cell_with_a_note_where_quoting_is_likely() {
    let doubtful = tsv(&["\"Live", "Mix 12\""]);
    let note = format!("line 2: quotes join several lines that could each be a row; {NO_QUOTING}");
    for text in [
        doubtful.replace('\t', ","),
        doubtful.replace("id", "key"),
        doubtful.replace("year", "\"year\""),
        doubtful.clone() + "2\t\"two\nlines\"\t1990\n",
        doubtful.clone() + "2\t\"7\"\" single\"\t1990\n",
    ] {
        let (titles, notes) = load(&text, Quoting::Assumed).unwrap();
        assert!(titles[0].starts_with("Live") && titles[0].ends_with("Mix 12"), "{text}");
        assert_eq!(notes, [&*note]);
    }
    let joined = vec!["Live\t1981\n1\tMix 12".to_owned()];
    assert_eq!(load(&doubtful, Quoting::Csv), Ok((joined, vec![])));
}

#[test]
fn a_note_names_needless_quotes_in_tsv_that_shows_no_quoting() {
    let text = tsv(&["\"1984\"", "\"Heroes\""]);
    let note = format!("line 3: the quotes around a cell are not part of its text; {NO_QUOTING}");
    let titles = vec!["1984".to_owned(), "Heroes".to_owned()];
    assert_eq!(load(&text, Quoting::Assumed), Ok((titles.clone(), vec![note])));
    for text in [text.replace('\t', ","), text.replace("title", "\"title\"")] {
        assert_eq!(load(&text, Quoting::Assumed), Ok((titles.clone(), vec![])));
    }
    assert_eq!(load(&text, Quoting::Off).unwrap().0, ["\"1984\"", "\"Heroes\""]);
}
