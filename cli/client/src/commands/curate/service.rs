//! The curator as a part of `waggle standalone`.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;

use super::api::CurationApi;
use super::ask::Asker;
use super::budget::Budget;
use super::model::{Api, Model, ModelArgs};
use super::report::Report;
use super::run::{Rounds, Selection};
use super::session::{Curator, pause};
use crate::failure::Failure;

const INTERVAL_SECONDS_MAX: u32 = 60;
/// After each round that ends in a failure, the pause doubles this often at most.
const DOUBLINGS_MAX: u32 = 4;

#[derive(Clone, clap::Args)]
pub struct ServiceArgs {
    /// Let a model at this base URL turn new conversations into rules and notes. Without it, no model is called.
    #[arg(long, value_name = "URL", requires = "curator_model")]
    curator_endpoint: Option<String>,
    /// The model's name at --curator-endpoint.
    #[arg(long, value_name = "NAME", requires = "curator_endpoint")]
    curator_model: Option<String>,
    /// The protocol of --curator-endpoint.
    #[arg(long, value_enum, value_name = "API", default_value_t, requires = "curator_endpoint")]
    curator_api: Api,
    /// File that contains the key for --curator-endpoint. Default: WAGGLE_MODEL_KEY, or none.
    #[arg(long, value_name = "FILE", requires = "curator_endpoint")]
    curator_key_file: Option<PathBuf>,
    /// Most tokens that the curator uses in a day.
    #[arg(
        long,
        value_name = "TOKENS",
        default_value_t = 1_000_000,
        requires = "curator_endpoint"
    )]
    curator_tokens: u64,
    /// The pause in a conversation after which the curator reads it.
    #[arg(long, value_name = "SECONDS", default_value_t = 120, requires = "curator_endpoint")]
    curator_idle_seconds: u32,
}

/// How far a round has come.
pub struct RoundState {
    pub backlog: u64,
    pub is_over_budget: bool,
    /// The end of its latest attempt, if it has made one.
    pub latest: Option<Result<(), String>>,
}

impl From<&Report> for RoundState {
    fn from(report: &Report) -> Self {
        Self {
            backlog: report.conversations_left,
            is_over_budget: report.is_over_budget,
            latest: report.latest.clone(),
        }
    }
}

impl ServiceArgs {
    /// The model's name, if the server is to have a curator. Fails if the model's settings cannot work.
    pub fn checked_model(&self) -> Result<Option<&str>> {
        if self.curator_endpoint.is_some() {
            Model::new(&self.model_args())?;
        }
        Ok(self.curator_model.as_deref())
    }

    fn model_args(&self) -> ModelArgs {
        ModelArgs::of_endpoint(
            self.curator_endpoint.clone(),
            self.curator_api,
            self.curator_model.clone(),
            self.curator_key_file.clone(),
        )
    }

    /// Curates until the process ends. The budget is kept in a file, so that a restart does not renew it.
    pub fn serve(&self, api: &dyn CurationApi, budget_file: PathBuf, observe: &dyn Fn(RoundState)) -> Result<()> {
        let model_args = self.model_args();
        let curator = Curator {
            api,
            asker: Asker {
                guidance: None,
                model: Model::new(&model_args)?,
                budget: Budget::kept_in(budget_file, self.curator_tokens),
                repository_instructions: String::new(),
            },
            dry_run: false,
            leaves_to_server: false,
        };
        let selection = Selection {
            project: None,
            idle_seconds: self.curator_idle_seconds,
            reads_checkout: false,
            digests: false,
        };
        let mut rounds = Rounds::new(selection, curator);
        let mut backlog = 0;
        let mut doublings = 0;
        loop {
            match rounds.round(&|report| observe(report.into())) {
                Ok(report) => {
                    backlog = report.conversations_left;
                    doublings = match report.latest {
                        Some(Err(_)) => DOUBLINGS_MAX.min(doublings + 1),
                        _ => 0,
                    };
                    observe((&report).into());
                }
                Err(error) => observe(RoundState {
                    backlog,
                    is_over_budget: false,
                    latest: Some(Err(Failure::from_error(&error).what)),
                }),
            }
            let seconds = self.curator_idle_seconds.clamp(1, INTERVAL_SECONDS_MAX) << doublings;
            pause(Duration::from_secs(seconds.into()));
        }
    }
}
