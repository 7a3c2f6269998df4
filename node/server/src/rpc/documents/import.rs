//! Brings some pages in step with their files.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use waggle_documents::{
    Import, Inventory, MovedSection, PagePlan, Release, copies, note_of_folder, note_of_last_file, plan_page,
};
use waggle_domain::base::id::MemoryId;
use waggle_domain::base::owner::person_of;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::projects::PolicyView;
use waggle_domain::state::sections::ChangeSections;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::foreign::{has_unclosed_private, without_private_ranges};
use waggle_formats::redaction::{self, ErasedTexts, MASKED, PRIVATE_TEXT_REMOVED, Texts};
use waggle_formats::vault::documents::{HAS_ERASED_TEXT, Page, Source, is_draft};
use waggle_proto::wire::import_pages_reply::{Held, Notice, Result as PageResult};
use waggle_proto::wire::import_pages_request::File;
use waggle_proto::wire::{ImportPagesReply, ImportPagesRequest, SectionDeparture};

use crate::call::{Call, ReadAccess};
use crate::engine::Engine;
use crate::error::CallError;
use crate::guards::erased_texts;
use crate::guards::redaction::{policies, with_pass};

/// A call plans further pages for about this long, and writes them for as long again.
const STEP_TIME: Duration = Duration::from_secs(4);
/// Of one page. The report counts no further ones.
const NOTICES_MAX: usize = 1_000;

pub(in crate::rpc) async fn handle(
    engine: &Arc<Engine>,
    mut request: ImportPagesRequest,
) -> Result<ImportPagesReply, CallError> {
    let call = Call::new(engine, request.context.take())?;
    let source = super::source_of(request.source.take())?;
    if !source.is_named() && source.folder.is_empty() && !request.only_screens {
        return Err(CallError::invalid("source", "give a source's name, or a folder"));
    }
    let mut lock = super::begin_write(&call, &source).await?;
    if source.is_named() {
        super::require_reading(&call, &source).await?;
    }
    let may_read = super::may_read(&call, &source.project).await?;
    let mut reply = ImportPagesReply {
        results: Vec::new(),
        batch: request.batch,
    };
    let is_dry_run = request.dry_run;
    let erased = erased_texts::load(&call, !is_dry_run && !request.only_screens).await?;
    let planned = plan(&call, source, request, Arc::clone(&erased)).await?;
    erased_texts::audit(&call, &erased).await?;

    let deadline = Instant::now() + STEP_TIME;
    let mut has_written = false;
    for (mut result, commands) in planned {
        for command in commands.into_iter().filter(|_| !is_dry_run) {
            match lock
                .cover(Box::pin(super::propose(&call, command, &mut reply.batch)))
                .await
            {
                Ok(()) => has_written = true,
                // The caller sends this page again, and then hears of the fault if it lasts.
                Err(_) if !reply.results.is_empty() => return Ok(reply),
                Err(error) if has_written => return Err(error.after_a_part()),
                Err(error) => return Err(error),
            }
        }
        if !may_read {
            result.notices.clear();
            result.has_copy = false;
            result.held.iter_mut().for_each(|held| held.text.clear());
        }
        reply.results.push(result);
        if Instant::now() >= deadline {
            break;
        }
    }
    Ok(reply)
}

/// For the first files of the request.
async fn plan(
    call: &Call,
    source: Source,
    request: ImportPagesRequest,
    erased: Arc<ErasedTexts>,
) -> Result<Vec<(PageResult, Vec<ChangeSections>)>, CallError> {
    let policies = policies(call).await?;
    let author = call.principal.clone();
    call.with_access(ReadAccess::WholeTenant)
        .read(move |engine, rows| {
            let now = engine.now(rows);
            let project = &source.project;
            if is_masked(engine, &policies, project, &source.name)? {
                return Err(CallError::invalid(
                    "source",
                    "matches a redaction rule; choose another name",
                ));
            }
            let sources = copies(rows, &source);
            let cache_key = (rows.tenant().clone(), source.project_key());
            let guards = engine.section_guards.0.get(&cache_key);
            let mut imports = Vec::new();
            for source in &sources {
                let mut import = Import::new(rows, source, &author, now);
                import.is_whole_folder = request.is_whole_folder;
                if source.is_named() {
                    import.missing = request.missing.iter().copied().collect();
                    import.moved = request.moved.iter().map(departure_of).collect::<Result<_, _>>()?;
                    import.skips_takeover = request.skips_takeover;
                } else {
                    import.modified_at = request.modified_at.map(Millis);
                }
                if let Some(guards) = &guards {
                    import.reuse_guards(guards);
                }
                imports.push(import);
            }
            let notes = Vec::from_iter(
                imports
                    .iter()
                    .filter(|_| request.is_whole_folder)
                    .filter_map(note_of_folder),
            );
            let base_url = request.base_url.clone().unwrap_or_else(|| base_url_of(rows, &source));
            let is_owner = person_of(&source.project_key()).is_some();
            let deadline = Instant::now() + STEP_TIME;
            let mut planned = Vec::new();
            for file in &request.files {
                if request.only_screens {
                    let has_erased_text = |import: &Import<'_>| {
                        import.has_sections()
                            && read(engine, &policies, &erased, project, (file, ""), now)
                                .is_ok_and(|page| import.has_erased_text(&page))
                    };
                    let refusal = if imports.first().is_some_and(has_erased_text) {
                        HAS_ERASED_TEXT
                    } else {
                        ""
                    };
                    planned.push(result_of(Err(refusal.to_owned())));
                    continue;
                }
                if is_draft(&file.path, &file.text) {
                    let result = PageResult {
                        is_draft: true,
                        ..PageResult::default()
                    };
                    planned.push((result, Vec::new()));
                    continue;
                }
                let page = read(engine, &policies, &erased, project, (file, &base_url), now);
                for import in &mut imports {
                    import.release = match (file.release, request.is_administrator || is_owner) {
                        (false, _) => Release::Nobody,
                        (true, false) => Release::Writer,
                        (true, true) => Release::Administrator,
                    };
                }
                planned.push(result_of(page.and_then(|page| plan_page(&mut imports, &page))));
                if Instant::now() >= deadline {
                    break;
                }
            }
            if let Some(guards) = imports.iter().find_map(Import::used_guards) {
                engine.section_guards.0.insert(cache_key, Arc::clone(guards));
            }
            if let Some((_, commands)) = planned.first_mut() {
                commands.extend(notes);
            }
            // If a page was not compared, the next import must still count as the first.
            let accepted = planned.iter().filter(|(result, _)| result.is_compared()).count();
            let is_complete = request.is_whole_folder && request.ends_folder && accepted == request.files.len();
            if let Some((_, commands)) = planned.last_mut().filter(|_| is_complete) {
                commands.extend(imports.iter().filter_map(note_of_last_file));
            }
            Ok(planned)
        })
        .await
}

/// A source has no row of its own, so its address is that of most of its pages. One that could not be read may have an earlier one.
fn base_url_of(rows: TenantRows<'_>, source: &Source) -> String {
    if !source.is_named() {
        return String::new();
    }
    let mut counts = BTreeMap::<String, usize>::new();
    for page in Inventory::sample(rows, source).pages.into_values() {
        *counts.entry(page.base_url).or_default() += usize::from(!page.sections.is_empty());
    }
    let usual = counts.into_iter().max_by_key(|(_, count)| *count);
    usual.map(|(url, _)| url).unwrap_or_default()
}

/// A rule that refuses one page stops no other.
fn read(
    engine: &Engine,
    policies: &PolicyView,
    erased: &Arc<ErasedTexts>,
    project: &str,
    (file, base_url): (&File, &str),
    now: Millis,
) -> Result<Page, String> {
    if has_unclosed_private(&file.text) {
        return Err("it has <private> without </private>; close it, or put the tag in backticks".to_owned());
    }
    // An element can span sections, so it goes before the page is parsed.
    let text = without_private_ranges(&file.text);
    let mut page = Page::read(&file.path, &text, file.committed_at.map(Millis), now)?;
    page.reader.clone_from(&file.reader);
    base_url.clone_into(&mut page.base_url);
    let masked = with_pass(engine, policies, Texts::Shown, |pass| {
        pass.mask_erased(erased, Millis(0));
        page.redact(|text| pass.text(project, "its text", text).map(drop))
            .map(|()| pass.masked())
    });
    let is_masked = masked.map_err(|error| error.to_string())? > 0;
    page.warnings
        .extend((text.len() < file.text.len()).then(|| PRIVATE_TEXT_REMOVED.to_owned()));
    page.warnings.extend(is_masked.then(|| MASKED.to_owned()));
    Ok(page)
}

fn is_masked(engine: &Engine, policies: &PolicyView, project: &str, name: &str) -> Result<bool, redaction::Error> {
    with_pass(engine, policies, Texts::Shown, |pass| {
        pass.text(project, "source", &mut name.to_owned())?;
        Ok(pass.masked() > 0)
    })
}

fn result_of(planned: Result<PagePlan, String>) -> (PageResult, Vec<ChangeSections>) {
    let PagePlan { commands, report } = match planned {
        Ok(plan) => plan,
        Err(refusal) => {
            let result = PageResult {
                refusal,
                ..PageResult::default()
            };
            return (result, Vec::new());
        }
    };
    let notices = report.notices.into_iter().take(NOTICES_MAX).map(|notice| Notice {
        id: notice.id.map(|id| id.bytes().to_vec()).unwrap_or_default(),
        kind: notice.kind.word().to_owned(),
        current: notice.current,
        file: notice.file,
    });
    let result = PageResult {
        created: report.created,
        updated: report.updated,
        removed: report.removed,
        returned: report.returned,
        renamed_from: report.renamed_from,
        has_copy: report.has_copy,
        warnings: report.warnings,
        notices: notices.collect(),
        departed: report.departed.into_iter().map(message_of).collect(),
        arrived: report.arrived.into_iter().map(message_of).collect(),
        held: report.held.map(|held| Held {
            reason: held.reason.word().to_owned(),
            needs_administrator: held.needs_administrator,
            is_released: held.is_released,
            keeps_page: held.keeps_page(),
            text: held.text,
        }),
        ..PageResult::default()
    };
    (result, commands)
}

fn departure_of(message: &SectionDeparture) -> Result<MovedSection, CallError> {
    let Ok(bytes) = message.section.as_slice().try_into() else {
        return Err(CallError::invalid("moved", "an ID has 16 bytes"));
    };
    Ok(MovedSection {
        page: message.page,
        section: MemoryId::from_bytes(bytes),
    })
}

fn message_of(departure: MovedSection) -> SectionDeparture {
    SectionDeparture {
        page: departure.page,
        section: departure.section.bytes().to_vec(),
    }
}
