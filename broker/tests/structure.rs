//! What the pages and the heads of the files promise about the structure of the code, checked against the code.

#![expect(clippy::unwrap_used, reason = "a failed step is a failed test")]

use std::fs;
use std::path::{Path, PathBuf};

/// Imports between the rooms of `broker/src` that are not allowed: rules never know the shell around them.
const FORBIDDEN: [(&str, &[&str]); 9] = [
    (
        "config",
        &[
            "api",
            "controller",
            "coordinator",
            "net",
            "quorum",
            "shard",
            "txn",
        ],
    ),
    (
        "metadata",
        &[
            "api",
            "controller",
            "coordinator",
            "group",
            "net",
            "quorum",
            "shard",
            "txn",
        ],
    ),
    (
        "controller",
        &[
            "api",
            "coordinator",
            "group",
            "net",
            "quorum",
            "shard",
            "txn",
        ],
    ),
    ("client_metrics", &["api", "net", "shard"]),
    ("pattern", &["api", "config", "group", "metadata", "shard"]),
    ("host", &["api", "config", "metadata", "shard"]),
    (
        "quorum",
        &["api", "group", "net", "partition", "shard", "txn"],
    ),
    ("coordinator", &["api", "group", "net"]),
    (
        "partition",
        &["api", "controller", "coordinator", "group", "net", "quorum"],
    ),
];
/// What rules never do.
const IMPURE: [&str; 6] = [
    "async fn ",
    "clock::now_ms()",
    "clock::monotonic()",
    "std::fs",
    "tracing::",
    "SystemTime",
];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn files_below(directory: &Path, ending: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap();
        if path.is_dir()
            && !name.starts_with('.')
            && !["target", "node_modules", "messages"].contains(&name)
        {
            found.extend(files_below(&path, ending));
        } else if name.ends_with(ending) {
            found.push(path);
        }
    }
    found
}

fn sources() -> impl Iterator<Item = (PathBuf, String)> {
    let crates = [
        "bench/src",
        "broker/src",
        "broker/console/src",
        "broker/tools/src",
        "protocol/src",
        "protocol/client/src",
        "protocol/gssapi/src",
        "protocol/sasl/src",
        "protocol/tls/src",
        "raft/src",
        "storage/src",
        "storage/runtime/src",
        "storage/tier/src",
    ];
    let files = crates
        .into_iter()
        .flat_map(|directory| files_below(&root().join(directory), ".rs"));
    files.map(|path| {
        let text = fs::read_to_string(&path).unwrap();
        (path, text)
    })
}

fn head_of(text: &str) -> String {
    let lines = text.lines().filter_map(|line| line.strip_prefix("//!"));
    lines.collect::<Vec<_>>().join(" ")
}

/// The part before the tests.
fn product(text: &str) -> &str {
    text.split("#[cfg(test)]").next().unwrap_or_default()
}

fn is_test(path: &Path) -> bool {
    let path = path.to_str().unwrap();
    path.contains("test") || path.contains("simulat")
}

#[track_caller]
fn assert_none(wrong: &[String]) {
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[test]
fn every_file_says_what_it_is_for() {
    let wrong: Vec<_> = sources()
        .filter(|(path, text)| !is_test(path) && head_of(text).trim().is_empty())
        .map(|(path, _)| path.display().to_string())
        .collect();
    assert_none(&wrong);
}

#[test]
fn every_file_of_the_broker_is_rules_or_shell_and_rules_do_no_input_or_output() {
    let mut wrong = Vec::new();
    for (path, text) in sources().filter(|(path, _)| !is_test(path)) {
        let (head, name) = (head_of(&text), path.display());
        let says = ["Pure", "pure", "Shell"]
            .iter()
            .any(|kind| head.contains(kind));
        if path.starts_with(root().join("broker/src")) && !path.ends_with("main.rs") && !says {
            wrong.push(format!("{name}: neither pure nor shell"));
        }
        if head.contains("Pure.") {
            let found = IMPURE.iter().filter(|what| product(&text).contains(**what));
            wrong.extend(found.map(|what| format!("{name}: pure, and has {what}")));
        }
    }
    assert_none(&wrong);
}

#[test]
fn no_room_imports_what_is_built_on_it() {
    let mut wrong = Vec::new();
    for (room, forbidden) in FORBIDDEN {
        for path in files_below(&root().join("broker/src").join(room), ".rs") {
            if is_test(&path) {
                continue;
            }
            let text = fs::read_to_string(&path).unwrap();
            let imports = forbidden
                .iter()
                .filter(|other| product(&text).contains(&format!("crate::{other}::")));
            wrong.extend(imports.map(|other| format!("{}: imports {other}", path.display())));
        }
    }
    assert_none(&wrong);
}

/// Paths in back quotes or links of a page, from its own folder or from the root.
fn paths_in(page: &str) -> impl Iterator<Item = &str> {
    let quoted = page.split('`').skip(1).step_by(2);
    let linked = page
        .split("](")
        .skip(1)
        .filter_map(|rest| rest.split(')').next());
    let first_words = quoted
        .chain(linked)
        .filter_map(|text| text.split([' ', '#', ':']).next());
    first_words.filter(|word| {
        let is_path = |start: &&str| word.starts_with(*start);
        [
            "bench/",
            "broker/",
            "deploy/",
            "protocol/",
            "raft/",
            "scripts/",
            "storage/",
            "../",
        ]
        .iter()
        .any(is_path)
    })
}

#[test]
fn every_path_in_a_page_exists() {
    let mut wrong = Vec::new();
    for path in files_below(&root(), ".md") {
        let page = fs::read_to_string(&path).unwrap();
        let folder = path.parent().unwrap();
        let missing = paths_in(&page)
            .filter(|named| !folder.join(named).exists() && !root().join(named).exists());
        wrong.extend(missing.map(|named| format!("{}: {named}", path.display())));
    }
    assert_none(&wrong);
}

/// Rows of `broker/README.md` that name a file and a function of it.
#[test]
fn every_step_of_a_request_is_a_function_of_its_file() {
    let page = fs::read_to_string(root().join("broker/README.md")).unwrap();
    let mut steps = 0;
    let mut wrong = Vec::new();
    for row in page.lines().filter(|line| line.starts_with('|')) {
        let cells: Vec<_> = row
            .split('|')
            .map(|cell| cell.trim().trim_matches('`'))
            .collect();
        let [_, _, file, function, _] = cells[..] else {
            continue;
        };
        if !file.ends_with(".rs") {
            continue;
        }
        steps += 1;
        let text = fs::read_to_string(root().join(file)).unwrap_or_default();
        if !text.contains(&format!("fn {function}(")) && !text.contains(&format!("fn {function}<"))
        {
            wrong.push(format!("{file}: no function {function}"));
        }
    }
    assert_none(&wrong);
    assert!(steps > 15, "{steps} steps are named");
}
