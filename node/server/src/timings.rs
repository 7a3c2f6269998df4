//! Measures the phases of a call, for the gateway's log and traces.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use tonic::{Response, Status};
use waggle_proto::wire::CallTimings;
pub(crate) use waggle_proto::wire::call_timings::Phase;
use waggle_proto::wire::call_timings::Step;

/// A further step is added to the last one of its phase.
const STEPS_MAX: usize = 32;
/// A shorter one has not waited for anything.
const STEP_MIN: Duration = Duration::from_micros(50);

struct Measured {
    started: Instant,
    steps: RefCell<Vec<Step>>,
}

tokio::task_local! {
    static CURRENT: Measured;
}

/// Runs a call, and puts its timings beside the result.
pub(crate) async fn measured<R>(
    call: impl Future<Output = Result<Response<R>, Status>>,
) -> Result<Response<R>, Status> {
    let started = Instant::now();
    let steps = RefCell::default();
    let mut running = std::pin::pin!(CURRENT.scope(Measured { started, steps }, call));
    let mut result = running.as_mut().await;
    let timings = CallTimings {
        total_us: micros(started.elapsed()),
        steps: running.take_value().map(|call| call.steps.take()).unwrap_or_default(),
    };
    let metadata = match &mut result {
        Ok(response) => response.metadata_mut(),
        Err(status) => status.metadata_mut(),
    };
    waggle_proto::timings::put(metadata, &timings);
    result
}

/// Counts the time until it is dropped. Outside a call, it does nothing.
pub(crate) struct Timer(Phase, Instant);

pub(crate) fn time(phase: Phase) -> Timer {
    Timer(phase, Instant::now())
}

impl Drop for Timer {
    fn drop(&mut self) {
        let Self(phase, began) = *self;
        let took = began.elapsed();
        if took < STEP_MIN {
            return;
        }
        let _ = CURRENT.try_with(|call| {
            let mut steps = call.steps.borrow_mut();
            if steps.len() >= STEPS_MAX
                && let Some(last) = steps.iter_mut().rfind(|step| step.phase() == phase)
            {
                last.duration_us += micros(took);
                return;
            }
            steps.push(Step {
                phase: phase.into(),
                start_us: micros(began.saturating_duration_since(call.started)),
                duration_us: micros(took),
            });
        });
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}
