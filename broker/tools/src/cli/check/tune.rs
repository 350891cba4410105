//! `millrace tune`: applies the recommended kernel settings, or writes the files that apply them at boot. Shell.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use admin::views::Table;
use anyhow::{Result, ensure};
use serde_json::json;

use super::arguments::TuneArguments;
use super::kernel;
use super::tuning::boot_files;
use crate::cli::FAILED;
use crate::tables::print_table;

pub(in crate::cli) fn run(arguments: &TuneArguments) -> Result<u8> {
    let data = &arguments.host.data;
    ensure!(
        !arguments.persist || data.is_dir(),
        "{} is not a directory",
        data.display()
    );
    let settings = kernel::settings(data);
    let mut rows = Vec::new();
    let mut code = 0;
    let mut outcome = |done: io::Result<()>, success: &str| match done {
        Ok(()) => success.to_owned(),
        Err(error) => {
            code = FAILED;
            error.to_string()
        }
    };
    for setting in &settings {
        let Some(recommended) = &setting.recommended else {
            continue;
        };
        let outcome = if arguments.apply {
            outcome(fs::write(&setting.file, recommended), "set")
        } else {
            "needs --apply".into()
        };
        let file = setting.file.display().to_string();
        rows.push(json!([file, setting.current, recommended, outcome]));
    }
    if arguments.persist {
        let root = arguments.root.clone().unwrap_or_else(|| "/".into());
        for (path, text) in boot_files(&settings) {
            let path = root.join(path);
            let outcome = outcome(replace(&path, &text), "written");
            rows.push(json!([path.display().to_string(), null, null, outcome]));
        }
    }
    let table = Table::new(&["file", "found", "better", "outcome"], rows);
    print_table(&table, arguments.host.json)?;
    Ok(code)
}

/// A boot sees the whole of the old file or of the new one. It ignores the temporary file because of its extension.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let temporary = path.with_extension("tmp");
    let mut file = File::create(&temporary)?;
    file.write_all(text.as_bytes())
        .and_then(|()| file.sync_all())
        .and_then(|()| fs::rename(&temporary, path))
        .inspect_err(|_| drop(fs::remove_file(&temporary)))
}
