//! Every page names only commands, options, routes and parameters that the program has.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::page::{ManualPage, curl_request, shell_words};
use crate::support::{CliRun, RunningDemo, base_port, listed_commands, tombolo};

/// Fails with every snippet of the manual that `is_valid` rejects.
fn assert_all_snippets(mut is_valid: impl FnMut(&str) -> bool) {
    let mut wrong = Vec::new();
    for page in ManualPage::all() {
        let rejected = page.snippets().filter(|snippet| !is_valid(snippet));
        wrong.extend(rejected.map(|snippet| format!("{}: {snippet}", page.name)));
    }
    assert!(wrong.is_empty(), "the program lacks these:\n{}", wrong.join("\n"));
}

#[derive(Default)]
struct HelpTexts(BTreeMap<String, String>);

impl HelpTexts {
    fn get(&mut self, command: &[&str]) -> &str {
        let read = || CliRun::standalone(&[command, &["-h"]].concat()).expect(0).out;
        self.0.entry(command.join(" ")).or_insert_with(read)
    }

    fn subcommands(&mut self, command: &[&str]) -> Vec<&str> {
        let help = self.get(command);
        let aliases =
            help.lines().filter_map(|line| line.split_once("[alias: ")?.1.strip_suffix(']'));
        listed_commands(help).into_iter().chain(aliases).collect()
    }

    /// Returns false if the snippet runs `tombolo` with an unknown command or option.
    fn accepts(&mut self, snippet: &str) -> bool {
        shell_words(snippet).split(|word| *word == "|").all(|words| match words {
            ["tombolo", "help", arguments @ ..]
            | ["tombolo", arguments @ ..]
            | ["cargo", "run", "--release", "--", arguments @ ..] => self.has_arguments(arguments),
            _ => true,
        })
    }

    fn has_arguments(&mut self, arguments: &[&str]) -> bool {
        let mut command = Vec::new();
        for word in arguments.iter().take_while(|word| word.starts_with(char::is_lowercase)) {
            let known = self.subcommands(&command);
            if known.is_empty() {
                break;
            }
            if !known.contains(word) {
                return false;
            }
            command.push(*word);
        }
        let lines = self.get(&command).lines().map(str::split_whitespace);
        let options = lines.flat_map(|words| words.take_while(|word| word.starts_with('-')));
        let known: Vec<_> = options.map(|option| option.trim_end_matches(',')).collect();
        let mut used = arguments.iter().filter(|word| word.starts_with('-') && word.len() > 1);
        used.all(|option| known.contains(option))
    }
}

#[test]
fn all_pages_name_only_commands_and_options_that_exist() {
    let mut help = HelpTexts::default();
    for wrong in ["tombolo table", "tombolo links stop", "cat f | tombolo get t k --lost"] {
        assert!(!help.accepts(wrong), "{wrong}");
    }
    assert_all_snippets(|snippet| help.accepts(snippet));
}

fn fits_template(path: &str, template: &str) -> bool {
    let mut pairs = path.split('/').zip(template.split('/'));
    path.split('/').count() == template.split('/').count()
        && pairs.all(|(segment, expected)| segment == expected || expected.starts_with('{'))
}

/// Returns true if a listener's description has the route and all its query parameters.
fn has_route(description: &Value, method: Option<&str>, target: &str) -> bool {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let in_space = path.strip_prefix("/spaces/").and_then(|rest| rest.get(rest.find('/')?..));
    let path = in_space.unwrap_or(path);
    let paths = description["paths"].as_object().unwrap().iter();
    paths
        .filter(|(template, _)| fits_template(path, template))
        .flat_map(|(_, operations)| operations.as_object().unwrap())
        .filter(|(name, _)| method.is_none_or(|method| method.eq_ignore_ascii_case(name)))
        .any(|(_, operation)| {
            let known = operation["parameters"].as_array().unwrap();
            let mut used = query.split('&').filter_map(|pair| pair.split_once('='));
            used.all(|(name, _)| known.iter().any(|parameter| parameter["name"] == name))
        })
}

#[test]
fn all_pages_name_only_routes_and_parameters_that_exist() {
    let folder = tempfile::tempdir().unwrap();
    let demo = RunningDemo::start(tombolo(), folder.path(), base_port(1), &["us-east"], &[]);
    let region = &demo.regions[0];
    let api = region.get("/openapi.json");
    let admin = region.call_admin("GET", "/openapi.json").expect(200);
    let ask = |method: &str, target: &str| {
        let body = (method == "POST").then(|| json!({}));
        region.call(method, &target.replace("{db}", "errands"), body.as_ref())
    };
    ask("PUT", "/couch/errands").expect(201);
    ask("PUT", "/couch/todos").expect(201);
    region.call("PUT", "/couch/todos/milk", Some(&json!({}))).expect(201);
    // No description has CouchDB's routes, so they are called.
    let has_call = |description, method: &str, target: &str| {
        if target.starts_with("/couch/") {
            let success = if target.ends_with("/_compact") { 202 } else { 200 };
            ask(method, target).status == success
        } else {
            has_route(description, Some(method), target)
        }
    };
    let accepts = |snippet: &str| match shell_words(snippet).as_slice() {
        words @ ["curl", _, ..] => {
            let (method, port, target) = curl_request(words);
            has_call(if port % 10 == 2 { &admin } else { &api }, method, target)
        }
        [method @ ("GET" | "PUT" | "POST" | "PATCH" | "DELETE"), target, ..]
            if target.starts_with('/') =>
        {
            has_call(&admin, method, target)
        }
        // The traces route belongs to the collector.
        [target] if target.starts_with("/v1/") && *target != "/v1/traces" => {
            has_route(&admin, None, target)
        }
        _ => true,
    };
    for wrong in ["/v1/link", "PUT /v1/links", "GET /v1/links?w=2", "curl localhost:7401/v1/links"]
    {
        assert!(!accepts(wrong), "{wrong}");
    }
    assert!(!accepts("GET /spaces/eu/v1/link"));
    assert!(!accepts("POST /couch/{db}/_change"));
    assert_all_snippets(accepts);
}
