//! The files of profiles, which only their owner can read. Shell.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::PathBuf;
use std::{env, io};

use admin::text::join;
use anyhow::{Context as _, Result, bail, ensure};
use config::client_properties::{Properties, read_properties};
use config::environment::PROFILE_VARIABLE;
use storage::durable_file;

use super::profile::{check_name, file_text};

const SUFFIX: &str = ".properties";
/// The file that has the name of the current profile.
const CURRENT: &str = "current";
const OWNER_ONLY: u32 = 0o700;
const GROUP_AND_OTHERS: u32 = 0o077;

#[derive(Debug)]
pub(crate) struct ProfileStore {
    directory: PathBuf,
}

impl ProfileStore {
    pub(crate) fn locate() -> Result<Self> {
        let absolute = |variable| {
            env::var_os(variable)
                .map(PathBuf::from)
                .filter(|path| path.is_absolute())
        };
        let base = absolute("XDG_CONFIG_HOME").or_else(|| Some(absolute("HOME")?.join(".config")));
        let base = base.context("profiles need a directory: set HOME or XDG_CONFIG_HOME")?;
        Ok(Self {
            directory: base.join("millrace").join("profiles"),
        })
    }

    /// The profile of a command that names none: the environment's, or else the current one. An empty variable means none.
    pub(crate) fn default_name() -> Result<Option<String>> {
        match env::var_os(PROFILE_VARIABLE) {
            Some(name) => Ok((!name.is_empty()).then(|| name.to_string_lossy().into_owned())),
            None => Self::locate().map_or(Ok(None), |store| store.current()),
        }
    }

    fn current(&self) -> Result<Option<String>> {
        let path = self.directory.join(CURRENT);
        // A service account may have a home directory that it cannot enter.
        if !path.exists() {
            return Ok(None);
        }
        let text =
            fs::read_to_string(&path).with_context(|| format!("cannot read {}", path.display()))?;
        let name = text.trim_start_matches('\u{feff}').trim();
        Ok((!name.is_empty()).then(|| name.to_owned()))
    }

    pub(crate) fn set_current(&self, name: Option<&str>) -> Result<()> {
        if let Some(name) = name {
            self.read(name)?;
        }
        self.write_file(CURRENT, &format!("{}\n", name.unwrap_or_default()))
    }

    pub(crate) fn names(&self) -> Result<Vec<String>> {
        let entries = match fs::read_dir(&self.directory) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => {
                entries.with_context(|| format!("cannot list {}", self.directory.display()))?
            }
        };
        let mut names = Vec::new();
        for entry in entries {
            let file_name = entry?.file_name();
            let name = file_name
                .to_str()
                .and_then(|name| name.strip_suffix(SUFFIX));
            names.extend(
                name.filter(|name| check_name(name).is_ok())
                    .map(str::to_owned),
            );
        }
        names.sort();
        Ok(names)
    }

    pub(crate) fn contains(&self, name: &str) -> Result<bool> {
        check_name(name)?;
        Ok(self.names()?.iter().any(|known| known == name))
    }

    /// Fails if there is no such profile.
    pub(crate) fn path(&self, name: &str) -> Result<PathBuf> {
        if self.contains(name)? {
            return Ok(self.directory.join(format!("{name}{SUFFIX}")));
        }
        match self.names()?.as_slice() {
            [] => bail!("there is no profile {name:?}; `millrace profile set` creates one"),
            names => bail!(
                "there is no profile {name:?}; there are {}",
                join(names, ", ")
            ),
        }
    }

    pub(crate) fn read(&self, name: &str) -> Result<Properties> {
        let path = self.path(name)?;
        let metadata =
            fs::metadata(&path).with_context(|| format!("cannot read {}", path.display()))?;
        ensure!(
            metadata.permissions().mode() & GROUP_AND_OTHERS == 0,
            "profile {name} is accessible to other users; run `chmod 600 {}`",
            path.display()
        );
        read_properties(&path)
    }

    pub(crate) fn write(&self, name: &str, properties: &Properties) -> Result<()> {
        check_name(name)?;
        self.write_file(&format!("{name}{SUFFIX}"), &file_text(properties))
    }

    pub(crate) fn delete(&self, name: &str) -> Result<()> {
        let path = self.path(name)?;
        if self.current()?.as_deref() == Some(name) {
            self.set_current(None)?;
        }
        fs::remove_file(&path).with_context(|| format!("cannot delete {}", path.display()))
    }

    fn write_file(&self, file_name: &str, text: &str) -> Result<()> {
        let directory = &self.directory;
        let created = DirBuilder::new()
            .recursive(true)
            .mode(OWNER_ONLY)
            .create(directory);
        created
            .and_then(|()| durable_file::replace_private(directory, file_name, text.as_bytes()))
            .with_context(|| format!("cannot write {}", directory.join(file_name).display()))
    }
}
