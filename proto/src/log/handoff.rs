//! Messages of a transcript: the commands that bring them, and what is kept of each.

use waggle_domain::graph::transcript::Message;
use waggle_domain::state::handoff::{NewMessage, RememberMessages, StoreMessages};

use super::field::persisted;
use super::generated as pb;

persisted!(StoreMessages as pb::StoreMessages, "store_messages" { tenant, scope, namespace, messages });

persisted!(NewMessage as pb::NewMessage, "message" { identity, content, pair, turn });

persisted!(RememberMessages as pb::RememberMessages, "remember_messages" { turns, remember });

persisted!(Message as pb::Message, "message" { identity, content, extracted });
