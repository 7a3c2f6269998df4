//! Finds the pages of which an erasure takes a section. Their files still have the text, and only a person can clean those.

use waggle_domain::governance::erasure::Target;
use waggle_domain::governance::permissions::Right;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_proto::wire::{EraseReply, ErasedDocument};

use crate::call::Call;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TouchedPage {
    project: String,
    source: String,
    path: String,
    is_readable: bool,
    is_masked: bool,
}

impl TouchedPage {
    /// A path may tell what its page is about, so a page that the caller cannot read is only counted.
    pub(super) fn add_to(self, reply: &mut EraseReply) {
        if self.is_readable {
            reply.documents.push(ErasedDocument {
                project: self.project,
                source: self.source,
                path: self.path,
                is_masked: self.is_masked,
            });
        } else {
            reply.unreadable_documents += 1;
        }
    }
}

pub(super) fn touched_pages(rows: TenantRows<'_>, reader: &Call, targets: &[Target]) -> Vec<TouchedPage> {
    let view = reader.rights.unprivileged_view(rows);
    let mut pages = Vec::new();
    for target in targets {
        if let Target::Memory(id) = target
            && let Some(memory) = rows.memory(*id).or_else(|| rows.in_trash(|trash| trash.memory(*id)))
            && let Some(path) = memory.attributes.document()
        {
            pages.push(TouchedPage {
                project: memory.scope.project.clone(),
                source: memory.attributes.source().unwrap_or_default().to_owned(),
                path: path.to_owned(),
                is_masked: targets
                    .iter()
                    .any(|one| matches!(one, Target::Parts(parts) if parts.section == *id && parts.text.is_some())),
                is_readable: view.allows_project(Right::Read, &memory.scope.project),
            });
        }
    }
    pages
}
