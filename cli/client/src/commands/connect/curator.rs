//! Asks whether hooks may run the person's own coding client as the curator.

use clap::ValueEnum as _;

use crate::commands::curate::{DAILY_TOKENS, Preset, TOKENS_PER_CONVERSATION};
use crate::connect::hooks::CURATOR_FLAG;
use crate::output::answers_yes;

#[derive(clap::Args, Default)]
pub(super) struct Choice {
    /// Let this client's model keep the project page from your conversations, in the background and on your own plan.
    /// Without this flag, `connect --hooks` keeps an earlier choice, or asks at a terminal.
    #[arg(long, value_enum, value_name = "CLIENT")]
    pub(super) curator: Option<Preset>,
    /// Most tokens that the curator uses in a day. Default: 300000.
    #[arg(long, value_name = "TOKENS", requires = "curator")]
    curator_tokens: Option<u64>,
    /// Turn the curator off, and do not ask.
    #[arg(long, conflicts_with = "curator")]
    no_curator: bool,
}

impl Choice {
    /// The hook's flags for the curator, given its `installed` command, and what to tell the person.
    pub(super) fn decide(&self, client: &str, installed: &str, may_ask: bool) -> (String, Option<String>) {
        let earlier = installed.find(CURATOR_FLAG).map(|at| {
            installed[at..]
                .trim_end_matches(" || true")
                .trim_end_matches(crate::connect::powershell::SUFFIX)
        });
        if self.no_curator || (self.curator.is_none() && earlier.is_some()) {
            return (
                earlier.filter(|_| !self.no_curator).unwrap_or_default().to_owned(),
                None,
            );
        }
        let tokens = self.curator_tokens.unwrap_or(DAILY_TOKENS);
        let cost =
            format!("about {TOKENS_PER_CONVERSATION} tokens of your plan per conversation, and at most {tokens} a day");
        let own = Preset::from_str(client, false).ok();
        // Whoever has hooks without a curator may have said no before, so an upgrade proposes nothing.
        let is_proposed = installed.is_empty();
        let question = format!(
            "When you correct your agent, a curator turns that into a rule that your colleagues' agents get too. Without one, most \
             corrections stay in your conversation.\nThe curator is {client} itself, in the background. It costs {cost}.\nTurn it on? {} ",
            if is_proposed { "[Y/n]" } else { "[y/N]" }
        );
        match self
            .curator
            .or_else(|| own.filter(|_| may_ask && answers_yes(&question, is_proposed)))
        {
            Some(preset) => (
                format!("{CURATOR_FLAG}{} --curator-tokens {tokens}", preset.name()),
                Some(format!(
                    "{} keeps the project page, for {cost}; --no-curator ends that",
                    preset.name()
                )),
            ),
            None => {
                let name = own.unwrap_or(Preset::ClaudeCode).name();
                (
                    String::new(),
                    Some(format!(
                        "add `--curator {name}` so that your corrections reach your colleagues, for {cost}"
                    )),
                )
            }
        }
    }
}
