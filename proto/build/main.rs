//! Generates the message types of both packages: `wire` (between processes, with services) and `log` (persisted).

mod services;

use std::io;
use std::path::PathBuf;

#[expect(clippy::print_stdout, reason = "Cargo reads a build script's output")]
fn main() -> io::Result<()> {
    for folder in ["wire", "log"] {
        let mut files: Vec<PathBuf> = std::fs::read_dir(folder)?
            .filter_map(|entry| entry.ok().map(|entry| entry.path()))
            .filter(|path| path.extension().is_some_and(|extension| extension == "proto"))
            .collect();
        files.sort();
        println!("cargo:rerun-if-changed={folder}");
        if files.is_empty() {
            continue;
        }
        let descriptors = protox::compile(&files, ["."]).map_err(|error| io::Error::other(format!("{error:?}")))?;
        let mut builder = prost_build::Config::new();
        // A misspelled `dry_run` must not share anything. Responses stay open to the fields of later releases.
        for request in [
            "Rule",
            "Empty",
            "Invite",
            "Accept",
            "Share",
            "Unshare",
            "Verify",
            "Selection",
            "Evict",
            "Trust",
            "Proposal",
            "SendNames",
            "SetTransit",
        ] {
            builder.message_attribute(
                format!(".waggle.wire.v1.Site.{request}"),
                "#[serde(deny_unknown_fields)]",
            );
        }
        builder
            .btree_map([
                ".waggle.wire.v1.Federation.AuthorNames",
                ".waggle.wire.v1.NodeFindings",
                ".waggle.wire.v1.ReadLogsRequest",
            ])
            // prost's own `Debug` is compiled for every message, and a derived one only where it is used.
            .skip_debug(["."])
            .type_attribute(".", "#[derive(Debug)]")
            .service_generator(Box::new(services::Services))
            .type_attribute(
                ".waggle.wire.v1.Site",
                "#[derive(serde::Serialize, serde::Deserialize, schemars::JsonSchema)]",
            )
            .message_attribute(".waggle.wire.v1.Site", "#[serde(default)]")
            .enum_attribute(
                ".waggle.wire.v1.Site.Request.action",
                "#[serde(rename_all = \"snake_case\")]",
            )
            .enum_attribute(".waggle.wire.v1.Site.Response.result", "#[serde(untagged)]")
            .compile_fds(descriptors)?;
    }
    Ok(())
}
