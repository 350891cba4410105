//! An Apache Kafka that is installed on this machine, and the command that starts it. Shell.

use std::fs;
use std::io;
use std::path::{self, Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result, anyhow};

use super::formatting::{SETTINGS_FILE, format};
use crate::workload::Settings;

/// The collector's options of Kafka's start script, and twice its heap.
const JVM_OPTIONS: [&str; 5] = [
    "-Xms2G",
    "-Xmx2G",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
];
const NETWORK_THREADS_DEFAULT: usize = 3;
const IO_THREADS_DEFAULT: usize = 8;

#[derive(Debug)]
pub(super) struct Kafka {
    libraries: PathBuf,
    pub(super) version: String,
}

impl Kafka {
    /// `directory` is an unpacked release, or the directory of its jars.
    pub(super) fn find(directory: &Path) -> Result<Self> {
        let in_directory = |libraries: PathBuf| {
            let mut files = fs::read_dir(&libraries).ok()?.flatten();
            let version = files.find_map(|file| version_of(file.file_name().to_str()?))?;
            let libraries = path::absolute(libraries).ok()?;
            Some(Self { libraries, version })
        };
        let found = [directory.join("libs"), directory.to_owned()]
            .into_iter()
            .find_map(in_directory);
        let kafka = found.with_context(|| {
            format!("--kafka {}: found no libs/kafka_*.jar", directory.display())
        })?;
        let java = kafka.java().arg("-version").output();
        java.map_err(|error| anyhow!("--kafka needs java, in JAVA_HOME or on PATH: {error}"))?;
        Ok(kafka)
    }

    /// Formats the directory `data`, and returns the command that starts a broker on it.
    pub(super) fn command(
        &self,
        mut settings: Settings,
        data: &Path,
        cores: usize,
    ) -> io::Result<Command> {
        // Socket buffers that the kernel sizes, and threads for all cores.
        for (name, value) in [
            ("socket.send.buffer.bytes", "-1".to_owned()),
            ("socket.receive.buffer.bytes", "-1".to_owned()),
            (
                "num.network.threads",
                cores.max(NETWORK_THREADS_DEFAULT).to_string(),
            ),
            ("num.io.threads", cores.max(IO_THREADS_DEFAULT).to_string()),
        ] {
            settings.entry(name.to_owned()).or_insert(value);
        }
        let mut storage_tool = self.java();
        storage_tool.arg("kafka.tools.StorageTool");
        format(storage_tool, settings, data)?;
        let mut start = self.java();
        // Sizes the collector for the cores that the broker is confined to after its warm-up.
        start.arg(format!("-XX:ActiveProcessorCount={}", cores.max(2)));
        start
            .args(JVM_OPTIONS)
            .args(["kafka.Kafka", SETTINGS_FILE])
            .current_dir(data);
        Ok(start)
    }

    fn java(&self) -> Command {
        let home = std::env::var_os("JAVA_HOME").filter(|home| !home.is_empty());
        let binary = home.map_or_else(|| "java".into(), |home| Path::new(&home).join("bin/java"));
        let mut java = Command::new(binary);
        java.arg("-cp").arg(self.libraries.join("*"));
        java
    }
}

/// The version in the name of the broker's jar, such as `kafka_2.13-4.4.0.jar`.
fn version_of(file: &str) -> Option<String> {
    let versions = file.strip_prefix("kafka_")?.strip_suffix(".jar")?;
    Some(versions.split('-').nth(1)?.to_owned())
}
