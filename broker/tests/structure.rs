//! Checks the structure of the source against what the documentation and the file comments say about it.

#![expect(clippy::unwrap_used, reason = "a failed step is a failed test")]

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The shell of a shard, by crate: the folders that use its `Shard`, its `Store` or its event loop. Only they may import
/// each other in a cycle.
const SHARD_SHELL: [(&str, &[&str]); 3] = [
    (
        "broker",
        &[
            "api",
            "coordinator_runtime",
            "disks",
            "load",
            "maintenance",
            "metrics",
            "net",
            "partition",
            "replication",
            "shard",
            "share",
            "tiering",
            "txn",
            "watchdog",
        ],
    ),
    (
        "storage",
        &["compaction", "high_watermarks", "log", "recovery", "store"],
    ),
    ("storage/runtime", &["ring", "tasks"]),
];
/// What a pure file must not contain, each with the word by which its comment may declare an exception, as in
/// "Pure but for the clock".
const IMPURE: [(&str, &str); 6] = [
    ("async fn ", "wait"),
    ("clock::now_ms()", "clock"),
    ("clock::monotonic()", "clock"),
    ("SystemTime", "clock"),
    ("std::fs", "file"),
    ("tracing::", "log"),
];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn files_below(directory: &Path, ending: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap();
        let is_built = name == "node_modules" || (name == "target" && directory == root());
        if path.is_dir() && !name.starts_with('.') && !is_built {
            found.extend(files_below(&path, ending));
        } else if name.ends_with(ending) {
            found.push(path);
        }
    }
    found
}

/// The folder of each crate, outer ones first.
fn crates() -> Vec<PathBuf> {
    let manifests = files_below(&root(), "Cargo.toml").into_iter();
    let mut folders: Vec<_> = manifests
        .map(|manifest| manifest.parent().unwrap().to_owned())
        .filter(|folder| folder.join("src").is_dir())
        .collect();
    folders.sort();
    folders
}

/// The files of a crate's `src` with their text, without tests.
fn sources_of(folder: &Path) -> Vec<(PathBuf, String)> {
    let files = files_below(&folder.join("src"), ".rs").into_iter();
    files
        .filter(|path| !is_test(path))
        .map(|path| {
            let text = fs::read_to_string(&path).unwrap();
            (path, without_test_module(&text).to_owned())
        })
        .collect()
}

fn sources() -> Vec<(PathBuf, String)> {
    crates()
        .iter()
        .flat_map(|folder| sources_of(folder))
        .collect()
}

fn head_of(text: &str) -> String {
    let lines = text.lines().filter_map(|line| line.strip_prefix("//!"));
    lines.collect::<Vec<_>>().join(" ")
}

fn without_test_module(text: &str) -> &str {
    text.split_once("mod tests {\n")
        .map_or(text, |(before, _)| before)
}

fn is_test(path: &Path) -> bool {
    let path = path.strip_prefix(root()).unwrap().to_str().unwrap();
    ["test", "simulat", "harness"]
        .iter()
        .any(|word| path.contains(word))
}

#[track_caller]
fn assert_none(wrong: &[String]) {
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[test]
fn every_file_says_what_it_is_for() {
    let wrong: Vec<_> = sources()
        .into_iter()
        .filter(|(_, text)| head_of(text).trim().is_empty())
        .map(|(path, _)| path.display().to_string())
        .collect();
    assert_none(&wrong);
}

#[test]
fn every_file_of_the_broker_is_pure_or_shell() {
    let folders = [
        "",
        "config",
        "controller",
        "coordinator",
        "host",
        "metadata",
        "quorum",
        "security",
    ];
    let mut wrong = Vec::new();
    for folder in folders {
        for (path, text) in sources_of(&root().join("broker").join(folder)) {
            let head = head_of(&text);
            let says = ["Pure", "pure", "Shell"]
                .iter()
                .any(|kind| head.contains(kind));
            if !says && !path.ends_with("main.rs") {
                wrong.push(format!("{}: neither pure nor shell", path.display()));
            }
        }
    }
    assert_none(&wrong);
}

#[test]
fn pure_files_do_no_input_or_output_beyond_what_they_declare() {
    let mut wrong = Vec::new();
    for (path, text) in sources() {
        let head = head_of(&text);
        let Some((_, rest)) = head.split_once("Pure") else {
            continue;
        };
        let exceptions = rest.split('.').next().unwrap();
        for (code, word) in IMPURE {
            if text.contains(code) && !exceptions.contains(word) {
                wrong.push(format!("{}: pure, and has {code}", path.display()));
            }
        }
    }
    assert_none(&wrong);
}

#[test]
fn no_crate_has_more_than_a_quarter_of_the_rust() {
    let crates = crates();
    let mut lines: BTreeMap<&Path, usize> = BTreeMap::new();
    for path in files_below(&root(), ".rs") {
        let innermost = crates.iter().rfind(|folder| path.starts_with(folder));
        let count = fs::read_to_string(&path).unwrap().lines().count();
        *lines.entry(innermost.unwrap()).or_default() += count;
    }
    let total: usize = lines.values().sum();
    assert!(
        lines.values().all(|count| 4 * count <= total),
        "of {total} lines: {lines:#?}"
    );
}

/// The packages that `package` depends on, also indirectly and in its tests.
fn dependencies_of<'a>(package: &'a str, lock_file: &'a str) -> BTreeSet<&'a str> {
    let mut reached = BTreeSet::new();
    let mut pending = vec![package];
    while let Some(next) = pending.pop() {
        let name = format!("name = \"{next}\"\n");
        let entries = lock_file.split("[[package]]\n");
        let lines = entries
            .filter(|entry| entry.starts_with(&name))
            .flat_map(str::lines);
        let named = lines.filter_map(|line| line.strip_prefix(" \"")?.split(['"', ' ']).next());
        pending.extend(named.filter(|name| reached.insert(*name)));
    }
    reached
}

#[test]
fn the_server_does_not_depend_on_the_command_line() {
    let lock_file = fs::read_to_string(root().join("Cargo.lock")).unwrap();
    assert!(dependencies_of("millrace", &lock_file).contains("clap"));
    let mut wrong = Vec::new();
    for package in ["millrace-admin", "millrace-operations", "millrace-console"] {
        let dependencies = dependencies_of(package, &lock_file);
        assert!(dependencies.contains("millrace-protocol"), "{package}");
        let forbidden = ["millrace-tools", "clap"].into_iter();
        let found = forbidden.filter(|name| dependencies.contains(name));
        wrong.extend(found.map(|name| format!("{package} depends on {name}")));
    }
    // Only `main` may, to dispatch the commands.
    for (path, text) in sources_of(&root().join("broker")) {
        let uses_it = text.contains("tools::") || text.contains("clap::");
        if uses_it && !path.ends_with("src/main.rs") {
            wrong.push(format!("{}: uses the command line", path.display()));
        }
    }
    assert_none(&wrong);
}

/// For each top-level folder of a crate, the others that it imports.
fn imports_between_folders(folder: &Path) -> BTreeMap<String, BTreeSet<String>> {
    let src = folder.join("src");
    let mut imports: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (path, text) in sources_of(folder) {
        let importer = path.strip_prefix(&src).unwrap().iter().next().unwrap();
        let importer = importer.to_str().unwrap();
        let code = text
            .lines()
            .filter(|line| !line.trim_start().starts_with("//"));
        let paths = code.flat_map(|line| line.split("crate::").skip(1));
        let modules = paths.filter_map(|path| path.split([':', ';']).next());
        let others = modules.filter(|module| {
            *module != importer && !module.is_empty() && src.join(module).is_dir()
        });
        imports
            .entry(importer.to_owned())
            .or_default()
            .extend(others.map(str::to_owned));
    }
    imports
}

/// Cargo rules out cycles between crates.
#[test]
fn no_folder_outside_the_shards_shell_is_in_an_import_cycle() {
    let mut wrong = Vec::new();
    for folder in crates() {
        let imports = imports_between_folders(&folder);
        for (start, direct) in &imports {
            let mut reached = BTreeSet::new();
            let mut pending: Vec<_> = direct.iter().collect();
            while let Some(next) = pending.pop() {
                if reached.insert(next) {
                    pending.extend(imports.get(next).into_iter().flatten());
                }
            }
            let is_shell = SHARD_SHELL.iter().any(|(owner, folders)| {
                folder.ends_with(owner) && folders.contains(&start.as_str())
            });
            if reached.contains(start) && !is_shell {
                wrong.push(format!(
                    "{}: {start} imports itself through {direct:?}",
                    folder.display()
                ));
            }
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
