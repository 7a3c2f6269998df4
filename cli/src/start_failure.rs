//! The error code and the exit code of a node that cannot start.

use waggle_client::failure::{CONFIGURATION, Failure};
use waggle_config::format::Unsupported;
use waggle_node::StartError;

pub(crate) fn classify(error: &anyhow::Error) -> Failure {
    let failure = Failure::from_error(error);
    let cause = error.chain().find_map(|cause| cause.downcast_ref::<StartError>());
    let Some(cause) = cause.filter(|_| !error.is::<Failure>()) else {
        return failure;
    };
    let failure = match cause {
        StartError::Open(refused) => failure.code(refused.code()),
        StartError::Format(_) => failure.code(Unsupported::CODE).with_exit(CONFIGURATION),
        _ => failure,
    };
    if cause.is_lasting() {
        failure.with_exit(CONFIGURATION)
    } else {
        failure
    }
}

#[cfg(test)]
mod tests {
    use anyhow::Context as _;
    use waggle_client::failure::GENERAL;
    use waggle_node::OpenError;

    use super::*;

    #[test]
    fn a_refused_data_directory_has_its_code() {
        let refused = StartError::Open(OpenError::NotADirectory { path: "data".into() });
        let error = Err::<(), _>(refused).context("start the node").expect_err("an error");
        let shown = classify(&error);
        assert_eq!(
            (shown.exit, shown.code.as_deref()),
            (CONFIGURATION, Some("data_not_a_directory"))
        );
    }

    #[test]
    fn a_start_that_may_work_later_is_no_matter_of_configuration() {
        let exit = |error: StartError| classify(&anyhow::Error::from(error).context("start the node")).exit;
        assert_eq!(exit(StartError::NoPlacement), CONFIGURATION);
        assert_eq!(
            exit(StartError::Cluster(
                "write replicas: no space left on device".to_owned()
            )),
            GENERAL
        );
    }
}
