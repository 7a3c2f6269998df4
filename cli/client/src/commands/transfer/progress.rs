//! Progress of a long import on stderr. Work that ends within one interval prints nothing.

use std::fs::File;
use std::io::{self, IsTerminal as _, Seek as _};
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

const TERMINAL_INTERVAL: Duration = Duration::from_millis(500);
const LOG_INTERVAL: Duration = Duration::from_secs(5);
/// Returns to the start of the line and erases it.
const ERASE_LINE: &str = "\r\x1b[K";

#[derive(Default)]
struct Step {
    text: String,
    /// A handle that shares its position with the one being read.
    file: Option<File>,
}

impl Step {
    fn percent(&self) -> Option<u64> {
        let mut file = self.file.as_ref()?;
        let length = file.metadata().ok()?.len();
        (file.stream_position().ok()? * 100).checked_div(length)
    }
}

/// Reports the current step until it is dropped.
#[derive(Default)]
pub struct Progress {
    step: Arc<Mutex<Step>>,
    printer: Option<(SyncSender<()>, JoinHandle<()>)>,
}

impl Progress {
    /// For a command whose stderr is read by programs.
    pub(crate) fn on_terminal_only() -> Self {
        if io::stderr().is_terminal() {
            Self::start()
        } else {
            Self::default()
        }
    }

    pub fn start() -> Self {
        let step = Arc::new(Mutex::new(Step::default()));
        let shared = Arc::clone(&step);
        let (stop, stopped) = mpsc::sync_channel::<()>(0);
        let thread = std::thread::spawn(move || {
            let (is_terminal, started) = (io::stderr().is_terminal(), Instant::now());
            let interval = if is_terminal { TERMINAL_INTERVAL } else { LOG_INTERVAL };
            while stopped.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
                let step = shared.lock().unwrap_or_else(PoisonError::into_inner);
                if step.text.is_empty() {
                    continue;
                }
                let percent = step.percent().map(|percent| format!(", {percent}% read"));
                let seconds = started.elapsed().as_secs();
                let line = format!("{}{} ({seconds} s)", step.text, percent.unwrap_or_default());
                if is_terminal {
                    eprint!("{ERASE_LINE}{line}");
                } else {
                    eprintln!("{line}");
                }
            }
            if is_terminal && started.elapsed() >= interval {
                eprint!("{ERASE_LINE}");
            }
        });
        Self {
            step,
            printer: Some((stop, thread)),
        }
    }

    /// Names the current step, and the file that it reads through, if any.
    pub fn step(&self, text: &str, file: Option<&File>) {
        *self.step.lock().unwrap_or_else(PoisonError::into_inner) = Step {
            text: text.to_owned(),
            file: file.and_then(|file| file.try_clone().ok()),
        };
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.printer.take() {
            drop(stop);
            drop(thread.join());
        }
    }
}
