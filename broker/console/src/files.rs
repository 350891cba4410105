//! The files of the console's pages, which are compiled into the binary. Pure.

/// Pairs each path with the content of the file of that name.
macro_rules! files {
    ($($path:literal),* $(,)?) => {
        &[$(($path, include_str!(concat!("../page", $path)))),*]
    };
}

const STYLES: &[(&str, &str)] = files!["/style.css", "/health.css", "/messages.css"];
const SCRIPTS: &[(&str, &str)] = files![
    "/api.js",
    "/charts.js",
    "/format.js",
    "/forms.js",
    "/group.js",
    "/health.js",
    "/health-details.js",
    "/load.js",
    "/login.js",
    "/main.js",
    "/messages.js",
    "/node-load.js",
    "/pages.js",
    "/parts.js",
    "/record.js",
    "/record-text.js",
    "/route.js",
    "/sizes.js",
    "/table.js",
    "/topic.js",
    "/topic-settings.js",
    "/topic-write.js",
    "/topics.js",
];
const BY_CONTENT_TYPE: [(&str, &[(&str, &str)]); 3] = [
    (
        "text/html; charset=utf-8",
        &[("/", include_str!("../page/index.html"))],
    ),
    ("text/css", STYLES),
    ("text/javascript; charset=utf-8", SCRIPTS),
];

/// The content type and the content of the file at this path.
pub(crate) fn find(path: &str) -> Option<(&'static str, &'static str)> {
    BY_CONTENT_TYPE.iter().find_map(|(content_type, files)| {
        let (_, content) = files.iter().find(|(name, _)| *name == path)?;
        Some((*content_type, *content))
    })
}
