//! The output of a run: text, a JSON object, and a directory of files with a page of charts.

pub(crate) mod environment;
pub(crate) mod files;
mod head;
pub(crate) mod html;
pub(crate) mod json;
pub(crate) mod svg;
pub(crate) mod text;
pub(crate) mod workers;
