//! What a site knows of its peers, and the reach of deletions.

use std::collections::BTreeSet;

use waggle_domain::federation::{Coverage, PeerView, Pulled, Reach, RecordKey, Rules, Share, Terms};
use waggle_domain::governance::policy::Pattern;

use super::field::persisted;
use super::generated as pb;
use super::generated::{federate, federation_row as row, share_rules};
use super::malformed::{Malformed, texts};
use super::message::needed;
use super::message::{Persisted, from_messages, optional, to_messages};

impl Persisted for Rules {
    type Message = pb::ShareRules;

    fn to_message(&self) -> Self::Message {
        let rules = self.iter().map(|(pattern, share)| share_rules::Rule {
            pattern: pattern.to_string(),
            bits: share.bits(),
        });
        pb::ShareRules { rules: rules.collect() }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        let rule = |rule: share_rules::Rule| (Pattern::from_stored(rule.pattern), Share::from_bits(rule.bits));
        Ok(m.rules.into_iter().map(rule).collect())
    }
}

impl Persisted for BTreeSet<String> {
    type Message = pb::SiteNames;

    fn to_message(&self) -> Self::Message {
        pb::SiteNames {
            names: self.iter().cloned().collect(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(texts("site names", m.names)?.into_iter().collect())
    }
}

impl Persisted for Terms {
    type Message = pb::FeedTerms;

    fn to_message(&self) -> Self::Message {
        pb::FeedTerms {
            ours: Some(self.ours.to_message()),
            theirs: Some(self.theirs.to_message()),
            sources: self.stored_sources().as_ref().map(Persisted::to_message),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        Ok(Self {
            ours: needed("terms.ours", m.ours)?,
            theirs: needed("terms.theirs", m.theirs)?,
            ..Self::of_stored_sources(optional(m.sources)?)
        })
    }
}

persisted!(Coverage as row::Coverage, "coverage" { terms, until, restarted_at });

impl Persisted for PeerView {
    type Message = row::View;

    fn to_message(&self) -> Self::Message {
        row::View {
            receives: self.receives.as_ref().map(Persisted::to_message),
            terms: to_messages(&self.terms),
            earlier: self.earlier.as_ref().map(Persisted::to_message),
            refused: self.refused,
            skipped: self.skipped.iter().map(Persisted::to_message).collect(),
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        let skipped: Vec<RecordKey> = from_messages("view.skipped", m.skipped)?;
        Ok(Self {
            receives: optional(m.receives)?,
            terms: from_messages("view.terms", m.terms)?,
            earlier: optional(m.earlier)?,
            refused: m.refused,
            skipped: skipped.into_iter().collect(),
        })
    }
}

persisted!(Reach as row::Reach, "reach" { peers, is_owed });

impl Persisted for Pulled {
    type Message = federate::NotePull;

    fn to_message(&self) -> Self::Message {
        let terms = Terms {
            sources: self.sources.clone(),
            capabilities: self.capabilities,
            ..Terms::default()
        };
        federate::NotePull {
            rules: Some(self.rules.to_message()),
            sources: terms.stored_sources().as_ref().map(Persisted::to_message),
            from: Some(self.from.to_message()),
            refused: self.refused,
        }
    }

    fn from_message(m: Self::Message) -> Result<Self, Malformed> {
        let terms = Terms::of_stored_sources(optional(m.sources)?);
        Ok(Self {
            rules: needed("pull.rules", m.rules)?,
            sources: terms.sources,
            capabilities: terms.capabilities,
            from: needed("pull.from", m.from)?,
            refused: m.refused,
        })
    }
}
