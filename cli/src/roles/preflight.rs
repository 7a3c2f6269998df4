//! What a configuration needs beyond its text. The start, `waggle config check` and a reload all ask here.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Error, Result};
use tokio::signal::unix::{SignalKind, signal};
use waggle_config::certificates::https::HttpsCertificate;
use waggle_config::checked::TlsFiles;
use waggle_config::identity::{self, DataDir};
use waggle_config::keys::Role;
use waggle_config::raw::Raw;
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_config::runtime::tasks::{Kind, Tasks};
use waggle_config::{GatewayConfig, NodeConfig, certificates, checked, explain};
use waggle_gateway::hooks::Hooks;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Process {
    Node,
    Gateway,
    /// Both roles, without the certificates of a cluster. Its flags may add to the file.
    Standalone,
}

#[derive(Default)]
pub(crate) struct Findings {
    /// By key. A start would fail with each.
    unusable: Vec<(&'static str, Error)>,
    /// Likewise, once the part that reads it starts. That says more about it, with its own exit code.
    unusable_for_a_part: Vec<(&'static str, Error)>,
    pub(crate) warnings: Vec<String>,
}

impl Findings {
    pub(crate) fn errors(&self) -> impl Iterator<Item = &(&'static str, Error)> {
        self.unusable.iter().chain(&self.unusable_for_a_part)
    }

    fn check<T, E: Into<Error>>(&mut self, key: &'static str, result: Result<T, E>) {
        self.unusable.extend(result.err().map(|error| (key, error.into())));
    }

    fn check_tls(&mut self, files: &TlsFiles, role: certificates::Role) {
        self.check("tls", certificates::load(files, role, System::new().wall()));
    }

    fn of_node(&mut self, config: &NodeConfig) {
        let has_joined = DataDir::new(config.data_dir()).started().exists();
        if let Some(Err(error)) = config.join_token_file().filter(|_| !has_joined).map(identity::read_key) {
            // The start itself decides whether it needs one.
            self.warnings.push(format!("node.join_token_file: {error}"));
        }
        let budgets = config
            .store_bytes_max()
            .saturating_add(config.recall().index_bytes_max());
        if let Some(limit) = waggle_config::runtime::memory::of_control_group().filter(|limit| budgets > *limit) {
            self.warnings.push(format!(
                "node.store_bytes_max and recall.index_bytes_max allow {} MiB, but this control group's memory limit is {} MiB; lower them, or \
                 the process may be killed when they fill",
                budgets >> 20,
                limit >> 20
            ));
        }
    }

    fn of_gateway(&mut self, config: &GatewayConfig) {
        self.check("gateway.pepper_file", identity::read_secret(config.pepper_file()));
        self.check(
            "gateway.cluster_secret_file",
            identity::read_secret(config.cluster_secret_file()),
        );
        if let Some(https) = config.https() {
            self.check("https", HttpsCertificate::load(https.clone(), Arc::new(System::new())));
        }
        if let Some(folder) = config.downloads() {
            self.check("gateway.downloads", super::gateway::downloads(folder));
        }
        if let Some(file) = config
            .sign_in()
            .and_then(|sign_in| sign_in.provider_secret_file.as_deref())
        {
            self.check("sign_in.provider_secret_file", identity::read_key(file));
        }
    }

    fn of_other_files(&mut self, values: &Values) {
        for (&key, path) in values {
            let file = Path::new(path);
            let read = match key {
                "metrics.token_file" => identity::read_secret(file).map(drop).map_err(Error::from),
                "embedding.api_key_file" | "recall.qdrant_api_key_file" => {
                    identity::read_key(file).map(drop).map_err(Error::from)
                }
                "gateway.hooks_file" => super::hooks::load(&Hooks::default(), file).map(drop),
                "oidc.ca_file" => std::fs::File::open(file)
                    .map(drop)
                    .with_context(|| format!("read {path}")),
                _ => continue,
            };
            self.unusable_for_a_part.extend(read.err().map(|error| (key, error)));
        }
    }
}

type Values = BTreeMap<&'static str, String>;

fn values(raw: &Raw, process: Process) -> Values {
    let roles: &[Role] = match process {
        Process::Node => &[Role::Node],
        Process::Gateway => &[Role::Gateway],
        Process::Standalone => &[Role::Node, Role::Gateway],
    };
    let rows = roles.iter().flat_map(|role| explain::rows(raw, *role));
    rows.filter_map(|row| Some((row.key, row.value?))).collect()
}

/// Reads the files that a configuration names. It fails if the text itself has problems.
pub(crate) fn run(raw: &Raw, process: Process) -> Result<Findings> {
    let mut findings = Findings::default();
    if process != Process::Gateway {
        let config = checked::node(raw)?;
        if process == Process::Node {
            findings.check_tls(config.tls(), certificates::Role::Node);
        }
        findings.of_node(&config);
    }
    if process != Process::Node {
        let config = checked::gateway(raw)?;
        if process == Process::Gateway {
            findings.check_tls(config.tls(), certificates::Role::Gateway);
        }
        findings.of_gateway(&config);
    }
    findings.of_other_files(&values(raw, process));
    Ok(findings)
}

/// The configuration with which a process has started.
pub(super) struct Started {
    file: PathBuf,
    process: Process,
    values: Values,
    /// Each is a key, its flag and the value.
    flags: Vec<(&'static str, &'static str, String)>,
    warnings: Vec<String>,
}

/// Fails with the first file that is of no use.
pub(super) fn start(file: &Path, raw: &Raw, process: Process) -> Result<Started> {
    let findings = run(raw, process)?;
    if let Some((_, error)) = findings.unusable.into_iter().next() {
        return Err(error);
    }
    Ok(Started {
        file: file.to_owned(),
        process,
        values: values(raw, process),
        flags: Vec::new(),
        warnings: findings.warnings,
    })
}

impl Started {
    /// What a reload lays over the file again.
    pub(super) fn with_flags(self, flags: Vec<(&'static str, &'static str, String)>) -> Self {
        Self { flags, ..self }
    }

    /// Logs the warnings, and checks the file again at each SIGHUP.
    pub(super) fn watch(self, tasks: &Tasks) -> Result<()> {
        self.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        let mut hangup = signal(SignalKind::hangup()).context("listen for SIGHUP")?;
        let stopping = tasks.stopping();
        let started = Arc::new(self);
        tasks.spawn(Kind::Service, "configuration file", async move {
            while let Some(Some(())) = stopping.run_until_cancelled(hangup.recv()).await {
                let started = Arc::clone(&started);
                if let Err(error) = tokio::task::spawn_blocking(move || started.check_again()).await {
                    tracing::error!(%error, "the configuration was not checked");
                }
            }
        });
        Ok(())
    }

    fn check_again(&self) {
        let file = self.file.display();
        let mut raw = crate::config_file::load(&self.file);
        for (key, flag, value) in &self.flags {
            raw.overlay_flag(key, flag, value);
        }
        let findings = match run(&raw, self.process) {
            Ok(findings) => findings,
            Err(error) => {
                return tracing::error!(%file, problems = %error, "the configuration is invalid, so the next start would fail");
            }
        };
        for (key, error) in findings.errors() {
            tracing::error!(%file, key, error = format!("{error:#}"), "a file is of no use, so the next start would fail");
        }
        findings.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        let mut changed = values(&raw, self.process);
        let removed = Vec::from_iter(self.values.keys().filter(|key| !changed.contains_key(*key)).copied());
        changed.retain(|key, value| self.values.get(key) != Some(value));
        let keys = Vec::from_iter(changed.into_keys().chain(removed)).join(", ");
        if !keys.is_empty() {
            tracing::warn!(%file, keys, "these keys have changed, and wait for a restart");
        }
    }
}
