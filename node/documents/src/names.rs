//! A source that was imported under two names of a project, before those were joined. It is one source, and each page keeps one copy.

use waggle_domain::base::order::Order as _;
use waggle_domain::graph::section::project_digest;
use waggle_domain::state::tables::typed::TenantRows;
use waggle_formats::vault::documents::units::Units;
use waggle_formats::vault::documents::{Page, Source};

use crate::import::Import;
use crate::matching::Matching;
use crate::report::{Held, PagePlan, PageReport};
use crate::writes;

/// The source under each name of its project that has sections of it, or else as it is given.
pub fn copies(rows: TenantRows<'_>, source: &Source) -> Vec<Source> {
    let mut all = vec![source.clone()];
    for key in rows.other_names(&source.project_key()) {
        let project = rows.project(&key).unwrap_or_default().name;
        all.push(Source {
            project,
            ..source.clone()
        });
    }
    // Without a name and a folder, it stands for all imports without a source.
    if all.len() > 1 && (source.is_named() || !source.folder.is_empty()) {
        all.retain(|copy| {
            !rows
                .first_sections(project_digest(&copy.project_key()), Some(source.digest()), None, 1)
                .is_empty()
        });
    }
    if all.is_empty() {
        all.push(source.clone());
    }
    all
}

/// Plans a page in the copy where somebody has corrected it, or else in the first that has it. Any other copy loses the page.
///
/// `imports` has one for each of the [`copies`].
pub fn plan_page(imports: &mut [Import<'_>], page: &Page) -> Result<PagePlan, String> {
    if let [only] = imports {
        return only.plan(page);
    }
    let sections_in =
        |import: &Import<'_>| import.stored_sections(import.source.digest(), import.source.page_of(&page.file));
    imports.order_by_cached_key(|import| {
        let stored = sections_in(import);
        let is_corrected = stored.iter().any(|stored| stored.has_correction_to_keep());
        (
            !is_corrected,
            !stored.iter().any(|stored| stored.is_live()),
            import.project.clone(),
        )
    });
    let (kept, others) = imports.split_first_mut().ok_or("its source has no project")?;
    let mut plan = kept.plan(page)?;
    if plan.report.held.as_ref().is_some_and(Held::keeps_page) {
        return Ok(plan);
    }
    let nothing = Units::default();
    for other in others {
        let mut stored = sections_in(other);
        stored.retain(|stored| stored.is_live() || stored.has_correction_to_keep());
        let dropped = writes::plan(
            other,
            page,
            &Matching::new(&nothing, page, stored),
            &[],
            PageReport::default(),
        );
        plan.commands.extend(dropped.commands);
        plan.report.removed += dropped.report.removed;
        plan.report.notices.extend(dropped.report.notices);
    }
    Ok(plan)
}
