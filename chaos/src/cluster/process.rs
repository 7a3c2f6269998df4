//! One process of the cluster: started, killed, stopped for a while, ended.

use std::ffi::OsString;
use std::fs::File;
use std::ops::Range;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use waggle_launcher::{Server, Signal, isolated};

/// SIGABRT.
const ABORTED: i32 = 6;
/// Between two looks at a state that has no event to wait for.
pub(crate) const PAUSE: Duration = Duration::from_millis(20);

/// What to start, and where its output goes.
pub struct Process {
    name: String,
    binary: PathBuf,
    arguments: Vec<OsString>,
    home: PathBuf,
    log: PathBuf,
    /// Variables of the next start.
    environment: Vec<(String, String)>,
    child: Option<Server>,
    paused: bool,
    /// It is never started again.
    is_dead: bool,
    /// It may write errors and end itself for the rest of the run.
    is_damaged: bool,
    /// It ended by itself since its last start.
    has_exited: bool,
    /// What a process did that it should not have: ended by itself, or not when it was asked to.
    faults: Vec<String>,
    /// Parts of the log in which errors are expected, as bytes; the last one may still be open.
    excused: Vec<Range<u64>>,
}

impl Process {
    pub fn new(name: &str, binary: &Path, arguments: Vec<OsString>, home: &Path, log: PathBuf) -> Self {
        Self {
            name: name.to_owned(),
            binary: binary.to_owned(),
            arguments,
            home: home.to_owned(),
            log,
            environment: Vec::new(),
            child: None,
            paused: false,
            is_dead: false,
            is_damaged: false,
            has_exited: false,
            faults: Vec::new(),
            excused: Vec::new(),
        }
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    pub fn log(&self) -> &Path {
        &self.log
    }

    /// For the starts that follow; None takes a variable away.
    pub fn set_variable(&mut self, name: &str, value: Option<String>) {
        self.environment.retain(|(known, _)| known != name);
        self.environment.extend(value.map(|value| (name.to_owned(), value)));
    }

    pub fn kill_for_good(&mut self) -> Result<()> {
        self.is_dead = true;
        self.kill_nine()
    }

    pub fn damage(&mut self) {
        self.excuse();
        self.is_damaged = true;
    }

    /// Whether the cluster must do without it.
    pub const fn is_lost(&self) -> bool {
        self.is_dead || self.is_damaged
    }

    /// Does nothing if it runs, or was killed for good.
    pub fn start(&mut self) -> Result<()> {
        if self.is_running() || self.is_dead {
            return Ok(());
        }
        let mut command = isolated(&self.binary, &self.home);
        command
            .args(&self.arguments)
            .arg("--stop-with-stdin")
            .envs(self.environment.iter().map(|(name, value)| (name, value)));
        self.child = Some(Server::start(&self.name, &mut command, &self.log)?);
        (self.paused, self.has_exited) = (false, false);
        Ok(())
    }

    /// Starts a damaged node again that has exited, as its service manager would.
    pub(crate) fn supervise(&mut self) -> Result<()> {
        if self.is_damaged && !self.is_running() && self.has_exited {
            self.start()?;
        }
        Ok(())
    }

    /// Whether it is there, paused or not. One that ended by itself is noted.
    pub fn is_running(&mut self) -> bool {
        let Some(child) = &mut self.child else { return false };
        match child.try_wait() {
            Ok(None) => true,
            Ok(Some(status)) => {
                (self.child, self.has_exited) = (None, true);
                // A node that cannot write ends itself; any other signal is a fault in any case.
                let is_excused = self.is_excused() && matches!(status.signal(), None | Some(ABORTED));
                if !is_excused {
                    self.faults.push(format!("{} ended by itself: {status}", self.name));
                }
                false
            }
            Err(_) => false,
        }
    }

    /// What it did that it should not have, since the last call.
    pub fn take_faults(&mut self) -> Vec<String> {
        self.is_running();
        std::mem::take(&mut self.faults)
    }

    /// From now on it may write errors and end itself.
    pub fn excuse(&mut self) {
        // What it did before counts.
        self.is_running();
        if !self.is_excused() {
            self.excused.push(self.log_bytes()..u64::MAX);
        }
    }

    /// From now on it may not any more.
    pub fn excuse_no_longer(&mut self) {
        self.is_running();
        let now = self.log_bytes();
        if let Some(last) = self
            .excused
            .last_mut()
            .filter(|last| last.end == u64::MAX && !self.is_damaged)
        {
            last.end = now;
        }
    }

    fn is_excused(&self) -> bool {
        self.excused.last().is_some_and(|last| last.end == u64::MAX)
    }

    /// Parts of the log in which errors are expected.
    pub fn excused(&self) -> &[Range<u64>] {
        &self.excused
    }

    fn log_bytes(&self) -> u64 {
        std::fs::metadata(&self.log).map_or(0, |log| log.len())
    }

    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().map(Server::pid)
    }

    /// SIGKILL: no handler runs, nothing is flushed.
    pub fn kill_nine(&mut self) -> Result<()> {
        if !self.is_running() {
            return Ok(());
        }
        if let Some(mut child) = self.child.take() {
            child.kill()?;
        }
        self.paused = false;
        Ok(())
    }

    /// SIGSTOP: to others it is there and silent.
    pub fn pause(&mut self) -> Result<()> {
        self.signal(Signal::STOP)?;
        self.paused = true;
        Ok(())
    }

    pub fn resume(&mut self) -> Result<()> {
        if self.paused && self.is_running() {
            self.signal(Signal::CONT)?;
        }
        self.paused = false;
        Ok(())
    }

    /// SIGTERM, and its own end within the time; else it is killed, which is an error and a fault of the process.
    pub async fn stop(&mut self, longest: Duration) -> Result<()> {
        let ended = self.end(longest).await;
        if let Err(problem) = &ended {
            self.faults.push(format!("{problem:#}"));
        }
        ended
    }

    async fn end(&mut self, longest: Duration) -> Result<()> {
        self.resume()?;
        if !self.is_running() {
            return Ok(());
        }
        self.signal(Signal::TERM)?;
        let Some(mut child) = self.child.take() else {
            return Ok(());
        };
        let deadline = Instant::now() + longest;
        loop {
            if let Some(status) = child.try_wait()? {
                // A node stops at once when a compaction meets the damage.
                let is_expected = status.success() || self.is_damaged;
                ensure!(is_expected, "{} ended with {status} after SIGTERM", self.name);
                return Ok(());
            }
            if Instant::now() > deadline {
                bail!("{} did not end within {longest:?} after SIGTERM", self.name);
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let child = self.child.as_ref();
        child
            .with_context(|| format!("{} does not run", self.name))?
            .signal(signal)
    }
}

/// Runs a command of the binary to its end and gives its output.
pub async fn run(binary: &Path, home: &Path, arguments: &[&str], longest: Duration) -> Result<String> {
    run_with(binary, home, &[], arguments, longest).await
}

/// The same with variables in its environment.
pub async fn run_with(
    binary: &Path,
    home: &Path,
    variables: &[(&str, &str)],
    arguments: &[&str],
    longest: Duration,
) -> Result<String> {
    let said = || format!("waggle {}", arguments.join(" "));
    let (out, errors) = (tempfile::tempfile()?, tempfile::tempfile()?);
    let mut child = isolated(binary, home)
        .args(arguments)
        .envs(variables.iter().copied())
        .stdin(Stdio::null())
        .stdout(out.try_clone()?)
        .stderr(errors.try_clone()?)
        .spawn()
        .with_context(said)?;
    let deadline = Instant::now() + longest;
    let status = loop {
        if let Some(status) = child.try_wait().with_context(said)? {
            break status;
        }
        if Instant::now() > deadline {
            let _ = child.kill();
            let _ = child.wait();
            bail!("{} took longer than {longest:?}", said());
        }
        tokio::time::sleep(PAUSE).await;
    };
    ensure!(
        status.success(),
        "{} ended with {status}: {}{}",
        said(),
        all(errors)?,
        all(out)?
    );
    all(out)
}

fn all(mut file: File) -> Result<String> {
    use std::io::{Read as _, Seek as _};
    let mut text = String::new();
    file.rewind()?;
    file.read_to_string(&mut text)?;
    Ok(text)
}
