//! Every honoured setting names a test of its effect, in a file of `broker/config/effects`.
//!
//! A line of such a file reads: scope, setting, the path of the test's file, the test's function.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use crate::setting::{Setting, Treatment};
use crate::table;

struct Effect {
    scope: String,
    setting: String,
    path: String,
    test: String,
}

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn effects() -> Vec<Effect> {
    let mut effects = Vec::new();
    for entry in fs::read_dir(repository().join("broker/config/effects")).unwrap() {
        let text = fs::read_to_string(entry.unwrap().path()).unwrap();
        for line in text.lines() {
            let without_comment = line.split('#').next().unwrap();
            match without_comment.split_whitespace().collect::<Vec<_>>()[..] {
                [] => {}
                [scope, setting, path, test] => effects.push(Effect {
                    scope: scope.to_owned(),
                    setting: setting.to_owned(),
                    path: path.to_owned(),
                    test: test.to_owned(),
                }),
                _ => panic!("expected four columns: {line}"),
            }
        }
    }
    effects
}

fn honoured_in(
    scope: &'static str,
    settings: impl Iterator<Item = &'static Setting>,
) -> impl Iterator<Item = String> {
    settings
        .filter(|setting| setting.treatment == Treatment::Honoured)
        .map(move |setting| format!("{scope} {}", setting.name))
}

#[test]
fn exactly_the_honoured_settings_name_a_test() {
    let honoured: BTreeSet<String> = honoured_in("broker", table::broker())
        .chain(honoured_in("topic", table::topic()))
        .chain(honoured_in("group", table::group()))
        .chain(honoured_in("client-metrics", table::client_metrics()))
        .collect();
    let listed: BTreeSet<String> = effects()
        .iter()
        .map(|effect| format!("{} {}", effect.scope, effect.setting))
        .collect();
    let untested: Vec<_> = honoured.difference(&listed).collect();
    let not_honoured: Vec<_> = listed.difference(&honoured).collect();
    assert!(
        untested.is_empty() && not_honoured.is_empty(),
        "honoured without a test: {untested:#?}\nlisted, but not honoured: {not_honoured:#?}"
    );
    println!("{} honoured settings", honoured.len());
}

#[test]
fn every_named_test_exists_in_a_file_that_uses_its_setting() {
    let is_missing = |effect: &&Effect| {
        let text = fs::read_to_string(repository().join(&effect.path)).unwrap_or_default();
        let defines = |keyword| text.contains(&format!("{keyword} {}(", effect.test));
        !(["fn", "def"].into_iter().any(defines) && text.contains(&effect.setting))
    };
    let missing: Vec<_> = effects()
        .iter()
        .filter(is_missing)
        .map(|effect| format!("{}: {} in {}", effect.setting, effect.test, effect.path))
        .collect();
    assert!(missing.is_empty(), "{missing:#?}");
}
