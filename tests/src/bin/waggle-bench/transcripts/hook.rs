//! The latency that the transcript extractor adds to `store_node`.

use std::time::Instant;

use anyhow::{Result, ensure};
use serde_json::json;
use waggle_tests::machine::quantile;
use waggle_tests::server::Dev;
use waggle_tests::site::Site;
use waggle_tests::{texts, workspace};

use super::{Figures, apply_policy};

const WRITES: u64 = 150;
/// One project for each way to attach a transcript. Without a hook the client sends it, so that all store the same rows.
const PROJECTS: [&str; 3] = ["none", "builtin", "exec"];

pub(crate) async fn measure() -> Result<Figures> {
    eprintln!("timing {WRITES} writes with each kind of hook");
    let folder = tempfile::tempdir()?;
    let (data, file) = (folder.path().join("data"), folder.path().join("hooks.toml"));
    let hooks = format!(
        "[[hook]]\nevent = 'pre_store'\nnamespace = 'builtin'\ncommand = 'builtin:transcript-extractor'\n\
         [[hook]]\nevent = 'pre_store'\nnamespace = 'exec'\ncommand = {}\nargs = ['hooks', 'transcript-extractor']\n",
        json!(workspace::binary()?.canonicalize()?)
    );
    std::fs::write(&file, hooks)?;
    let dev = Dev::start_with(&data, &["--hooks", &file.to_string_lossy()])?;
    apply_policy(&dev, &data, "[transcripts]\nauto_extract = true\n").await?;
    let site = Site::of(&dev.ready)?;
    // The baseline must not pay for looking up hooks.
    let plain = Dev::start(&folder.path().join("plain"))?;
    let unhooked = Site::of(&plain.ready)?;

    let mut micros: [Vec<u64>; 3] = Default::default();
    for index in 0..WRITES {
        let (label, fact) = texts::fact(index);
        let content = format!("User: {}\nAssistant: {fact}", texts::question(index));
        for (project, taken) in PROJECTS.into_iter().zip(&mut micros) {
            let mut node = json!({"label": label, "content": content, "node_type": "note", "project": project});
            let target = if project == "none" {
                node["transcript"] = json!(content);
                &unhooked
            } else {
                &site
            };
            let began = Instant::now();
            target.tool("store_node", node).await?;
            taken.push(began.elapsed().as_micros() as u64);
        }
    }
    let stats = site.get("/api/transcripts/stats", "").await?;
    ensure!(
        stats["namespaces"][0]["rows"] == WRITES && stats["namespaces"][1]["rows"] == WRITES,
        "the hooks did not attach every transcript: {stats}"
    );
    dev.stop().and(plain.stop())?;
    let [none, builtin, exec] = micros.map(|mut taken| {
        taken.sort_unstable();
        quantile(&taken, 50)
    });
    Ok(vec![
        ("store_node with a transcript, p50 ms".to_owned(), none),
        (
            "added by the built-in extractor, p50 ms (target: under 5)".to_owned(),
            builtin - none,
        ),
        ("added by the extractor as a program, p50 ms".to_owned(), exec - none),
    ])
}
