//! The paths in `deploy/millrace.service`, so that commands use the same directory as the service. Shell.

use std::path::Path;

const CONFIG_FILE: &str = "/etc/millrace/server.properties";
const DATA_DIR: &str = "/var/lib/millrace";

/// The service's default for `log.dir`, if that directory exists on this machine.
pub fn data_dir() -> Option<&'static str> {
    Path::new(DATA_DIR).is_dir().then_some(DATA_DIR)
}

/// Whether `file` is the service's configuration, by any path.
pub fn is_config_file(file: &Path) -> bool {
    match (file.canonicalize(), Path::new(CONFIG_FILE).canonicalize()) {
        (Ok(given), Ok(of_service)) => given == of_service,
        _ => false,
    }
}
