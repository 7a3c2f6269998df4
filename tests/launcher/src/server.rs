//! A long-running process and its log.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use serde_json::Value;

/// The longest wait for a server to become ready, including recovery after a kill.
pub const READY_MAX: Duration = Duration::from_secs(60);
/// The longest wait for a server to exit after SIGTERM.
pub const STOP_MAX: Duration = Duration::from_secs(30);
const TAIL_LINES: usize = 30;

/// A running process, which is killed when this is dropped.
///
/// Its standard input is a pipe from this process, so a server with `--stop-with-stdin` also ends if the test is killed.
pub struct Server {
    name: String,
    child: Child,
    log: PathBuf,
    /// Where this process's part of the log begins.
    log_start: usize,
}

impl Server {
    /// Starts the command, and appends both of its output streams to `log`. Errors call the process `name`.
    pub fn start(name: &str, command: &mut Command, log: &Path) -> Result<Self> {
        Self::spawn(name, command.stdout(append_to(log)?), log)
    }

    /// Like [`Self::start`], but the caller reads the standard output.
    pub(crate) fn start_piped(name: &str, command: &mut Command, log: &Path) -> Result<(Self, ChildStdout)> {
        let mut server = Self::spawn(name, command.stdout(Stdio::piped()), log)?;
        let output = server.child.stdout.take().context("take the server's output")?;
        Ok((server, output))
    }

    fn spawn(name: &str, command: &mut Command, log: &Path) -> Result<Self> {
        let errors = append_to(log)?;
        let log_start = usize::try_from(errors.metadata()?.len())?;
        let child = command.stdin(Stdio::piped()).stderr(errors).spawn();
        Ok(Self {
            child: child.with_context(|| format!("start {name} from {}", command.get_program().display()))?,
            name: name.to_owned(),
            log: log.to_owned(),
            log_start,
        })
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    pub fn signal(&self, which: Signal) -> Result<()> {
        signal(self.pid(), which).with_context(|| format!("signal {}", self.name))
    }

    /// The exit status, or `None` while it runs.
    pub fn try_wait(&mut self) -> Result<Option<ExitStatus>> {
        self.child.try_wait().with_context(|| format!("poll {}", self.name))
    }

    /// Waits at most [`STOP_MAX`] for the exit.
    pub fn wait(&mut self) -> Result<ExitStatus> {
        let status = poll(STOP_MAX, || self.try_wait())?;
        status.ok_or_else(|| self.failure(&format!("did not exit within {STOP_MAX:?}")))
    }

    /// Sends SIGKILL, so no handler runs and nothing is flushed.
    pub fn kill(&mut self) -> Result<ExitStatus> {
        self.child.kill().with_context(|| format!("kill {}", self.name))?;
        self.child.wait().with_context(|| format!("wait for {}", self.name))
    }

    /// Sends SIGTERM, and fails unless the process was still running and then exits in time with 0.
    pub fn stop(mut self) -> Result<()> {
        if let Some(status) = self.try_wait()? {
            return Err(self.failure(&format!("had ended with {status} before SIGTERM")));
        }
        self.signal(Signal::TERM)?;
        let status = self.wait()?;
        ensure!(
            status.success(),
            self.failure(&format!("ended with {status} after SIGTERM"))
        );
        Ok(())
    }

    /// Waits for a JSON log entry of this process that contains `text`.
    pub fn logged(&self, text: &str) -> Result<Value> {
        let found = poll(READY_MAX, || {
            let log = fs::read(&self.log).context("read the server's log")?;
            let own = String::from_utf8_lossy(log.get(self.log_start..).unwrap_or_default());
            let mut lines = own.lines().filter(|line| line.contains(text));
            Ok(lines.find_map(|line| serde_json::from_str(line).ok()))
        })?;
        found.ok_or_else(|| self.failure(&format!("did not log {text:?} within {READY_MAX:?}")))
    }

    /// The log's lines at the level ERROR, including those of earlier processes.
    pub fn errors(&self) -> Result<Vec<String>> {
        let log = fs::read_to_string(&self.log).context("read the server's log")?;
        Ok(log.lines().filter(|line| is_error(line)).map(str::to_owned).collect())
    }

    pub(crate) fn failure(&self, problem: &str) -> anyhow::Error {
        anyhow!("{} {problem}; its log ends with\n{}", self.name, tail(&self.log))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}

/// Signals a process by its ID, such as a node that `waggle dev` started.
pub fn signal(pid: u32, which: Signal) -> Result<()> {
    kill_process(process_id(pid)?, which).with_context(|| format!("send {which:?} to process {pid}"))
}

/// Waits at most [`STOP_MAX`] until a process is gone that another parent reaps.
pub fn wait_for_exit(pid: u32) -> Result<()> {
    let id = process_id(pid)?;
    match poll(STOP_MAX, || Ok(test_kill_process(id).err()))? {
        Some(_) => Ok(()),
        None => bail!("process {pid} did not exit within {STOP_MAX:?}"),
    }
}

/// The last lines of a log, for an error message.
pub fn tail(log: &Path) -> String {
    let bytes = fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(TAIL_LINES)..].join("\n")
}

fn process_id(pid: u32) -> Result<Pid> {
    let id = i32::try_from(pid).ok().and_then(Pid::from_raw);
    id.with_context(|| format!("{pid} is no process ID"))
}

fn append_to(log: &Path) -> Result<File> {
    let file = File::options().create(true).append(true).open(log);
    file.with_context(|| format!("open {}", log.display()))
}

/// The first value that `check` gives, or `None` after `longest`.
#[expect(
    clippy::disallowed_methods,
    reason = "another process's state has no event to wait for"
)]
fn poll<T>(longest: Duration, mut check: impl FnMut() -> Result<Option<T>>) -> Result<Option<T>> {
    let deadline = Instant::now() + longest;
    loop {
        let value = check()?;
        if value.is_some() || Instant::now() > deadline {
            return Ok(value);
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Servers log JSON unless they write to a terminal or are told to log text.
fn is_error(line: &str) -> bool {
    match serde_json::from_str::<Value>(line) {
        Ok(entry) => entry["level"]
            .as_str()
            .is_some_and(|level| level.eq_ignore_ascii_case("error")),
        Err(_) => line.split_whitespace().take(3).any(|word| word == "ERROR"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a script that logs its start, and then waits for the end of its input.
    fn shell(setup: &str, log: &Path) -> Server {
        let script = format!(r#"{setup}; echo "{{\"started\": $$}}"; read -r line"#);
        let server = Server::start("shell", Command::new("sh").args(["-c", &script]), log).unwrap();
        assert_eq!(server.logged("started").unwrap()["started"], server.pid());
        server
    }

    #[test]
    fn a_stop_needs_exit_code_0_and_a_restart_continues_the_log() {
        let log = tempfile::NamedTempFile::new().unwrap();
        shell("trap 'exit 0' TERM", log.path()).stop().unwrap();
        let failing = shell("trap 'echo ERROR the cause >&2; exit 3' TERM", log.path());
        let error = failing.stop().unwrap_err().to_string();
        assert!(error.contains("status: 3") && error.contains("the cause"), "{error}");
        assert_eq!(shell(":", log.path()).errors().unwrap(), ["ERROR the cause"]);
    }

    #[test]
    fn a_server_that_ended_by_itself_cannot_be_stopped() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let mut server = Server::start("true", &mut Command::new("true"), log.path()).unwrap();
        assert!(server.wait().unwrap().success());
        assert!(server.stop().unwrap_err().to_string().contains("before SIGTERM"));
    }

    #[test]
    fn a_dropped_server_is_gone() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let pid = shell("trap '' TERM", log.path()).pid();
        assert!(test_kill_process(process_id(pid).unwrap()).is_err());
    }
}
