//! The sources of a project's documents, and their pages.

use waggle_domain::cluster::meta::KeyScopes;
use waggle_formats::vault::FILE_BYTES_MAX;
use waggle_formats::vault::documents::{SOURCE_NAME_BYTES_MAX, original_url, web_address};

use super::prelude::*;
use crate::arguments::times;
use crate::transfer::documents::{self, conflict_of};
use crate::transfer::vault_report::VaultConflict;

pub(super) const PATH_BYTES_MAX: usize = 1_024;
const READER_BYTES_MAX: usize = 128;
const FILES_MAX: usize = 200;
const KEYS_MAX: usize = 10_000;

type PageKeys = List<Text<16>, KEYS_MAX>;
type Batch = Option<Int<1, { u32::MAX as usize }>>;

#[derive(Deserialize, JsonSchema)]
struct SourceArguments {
    project: Text<SCOPE_PART_BYTES_MAX>,
    /// The source's name
    source: Name<SOURCE_NAME_BYTES_MAX>,
    /// Any stable name for the folder. Pages without a source are known by it, and a source takes those over
    folder: Name<SCOPE_PART_BYTES_MAX>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListSources {
    /// Only this project's
    project: ScopePart,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListPages {
    #[serde(flatten)]
    source: SourceArguments,
    /// Only the page with exactly this path, which costs the same in a source of any size
    path: Option<Text<PATH_BYTES_MAX>>,
    /// At most 100 pages, likewise. Only their paths and keys are exact
    sample: bool,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ListSections {
    #[serde(flatten)]
    source: SourceArguments,
    /// Its key
    page: Text<16>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct ImportPages {
    #[serde(flatten)]
    source: SourceArguments,
    files: List<GivenFile, FILES_MAX>,
    /// The keys of the pages that the folder no longer has, of which a new one may be a rename
    #[schemars(extend("default" = []))]
    missing: PageKeys,
    /// Sections that a dry run has reported as `departed`. Their pages leave them alone, and a page that has their text takes them
    #[schemars(extend("default" = []))]
    moved: List<MovedSection, KEYS_MAX>,
    /// With `source`: where the originals are, each at its path. The source keeps it until another or an empty one is given
    #[schemars(extend("x-keep-empty" = true))]
    base_url: Option<Text<PATH_BYTES_MAX>>,
    /// When the files were last changed. Without a source, sections that were imported since then are not ended
    modified_at: Option<Time>,
    /// The `batch` of this import's last response
    batch: Batch,
    dry_run: bool,
    /// With `folder`: this is no import of the whole folder, so retention does not spare the source for it
    is_single_file: bool,
    /// With `folder`: these are its last files, and none was left out. Until then, a tenant that was filled from an export may hold new pages
    ends_folder: bool,
    /// The list of pages had `nothing_to_take_over`, so new pages need no look at the whole project
    skip_takeover: bool,
}

#[derive(Deserialize, JsonSchema)]
struct MovedSection {
    /// The key of the page that had it
    page: Text<16>,
    /// Its ID
    section: Id,
}

#[derive(Deserialize, JsonSchema)]
struct GivenFile {
    /// From the folder. Its extension tells the syntax
    path: Text<PATH_BYTES_MAX>,
    /// Markdown for a Word, OpenDocument or HTML file, and plain text for a PDF
    text: OptionalText<FILE_BYTES_MAX>,
    /// When it last changed, by Git or by its file system
    committed_at: Option<String>,
    /// The name and version of the program that converted it. They must change whenever its output may
    reader: Option<Text<READER_BYTES_MAX>>,
    /// Store its held text too. If that may have been erased, this needs admin:write
    release: Option<bool>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct RemovePages {
    #[serde(flatten)]
    source: SourceArguments,
    /// Their keys
    pages: PageKeys,
    /// The `batch` of the last response, so that all is restored together
    batch: Batch,
}

output! {
    pub(super) struct Sources {
        sources: Vec<Source>,
    }

    pub(super) struct Source {
        project: String,
        source: String,
        pages: u32,
        sections: u32,
    }

    pub(super) struct Pages {
        pages: Vec<StoredPage>,
        /// The keys of pages whose sections are all gone.
        gone: Vec<String>,
        /// Sections that only their words find so far.
        pending_vectors: u32,
        /// With `folder`: the project's pages from other folders that have no source.
        unnamed_pages?: u32,
        /// With `source` and `folder`: the keys of pages with a corrected, pinned, erased or held section.
        corrected?: Vec<String>,
        /// Those of `corrected` that have only erased or held sections.
        only_guarded?: Vec<String>,
        /// With `source` and `folder`: the project has no pages without a source, and no notes that were imported whole.
        nothing_to_take_over?: bool,
    }

    pub(super) struct StoredPage {
        key: String,
        path: String,
        sections: u32,
        date?: Option<String>,
        status?: String,
        title?: String,
        /// Who stored its first section.
        author?: String,
    }

    pub(super) struct PageSections {
        /// In the page's order.
        sections: Vec<PageSection>,
        /// Where the page's original is.
        original_url?: String,
    }

    pub(super) struct PageSection {
        id: String,
        /// The file and the headings.
        label: String,
        content: String,
        /// `current`, or `closed` if it was retired or replaced.
        state: String,
    }

    pub(super) struct PagesImported {
        /// One for each file.
        pages: Vec<PageImported>,
        /// The batch of the trash that has the dropped sections.
        batch?: Option<u64>,
        dry_run: bool,
        /// Always true: the cluster holds text where it cannot tell whether that was erased.
        holds_text?: bool,
    }

    pub(super) struct HeldText {
        /// `may_be_erased`, or `other_reader` if corrections cannot be found in what another converter made of the file.
        reason: String,
        needs_administrator: bool,
        /// What a release adds to the page.
        text: String,
        /// This call has released it.
        released?: bool,
        /// Nothing of the page was changed, and a page that `renamed_from` names must stay.
        keeps_page?: bool,
    }

    /// The counts are of sections.
    pub(super) struct PageImported {
        path: String,
        created?: u32,
        updated?: u32,
        removed?: u32,
        /// They came back from the trash.
        returned?: u32,
        /// The key that the page had.
        renamed_from?: Option<String>,
        /// The project has this page from another source or folder.
        has_copy?: bool,
        /// It is marked as a draft, so nothing of it was stored.
        is_draft?: bool,
        /// Why nothing of it was stored.
        refusal?: String,
        warnings?: Vec<String>,
        conflicts?: Vec<VaultConflict>,
        /// The corrected, pinned, erased or held sections whose text the file no longer has.
        departed?: Vec<DepartedSection>,
        /// Those of `moved` that it takes.
        arrived?: Vec<DepartedSection>,
        /// Text that is not stored until a person releases it.
        held?: Option<HeldText>,
    }

    pub(super) struct DepartedSection {
        /// The key of the page that had it.
        page: String,
        section: String,
    }

    pub(super) struct PagesRemoved {
        sections: u32,
        batch?: Option<u64>,
    }
}

impl SourceArguments {
    fn into_wire(self) -> Option<wire::DocumentSource> {
        Some(wire::DocumentSource {
            project: self.project.0,
            name: self.source.0,
            folder: self.folder.0,
        })
    }
}

fn key_text(key: u64) -> String {
    format!("{key:016x}")
}

fn departed_section(departure: &wire::SectionDeparture) -> DepartedSection {
    DepartedSection {
        page: key_text(departure.page),
        section: id(&departure.section),
    }
}

fn key_of(field: &str, given: &Text<16>) -> Result<u64, Fault> {
    let what = || format!("'{field}' takes the keys that GET /api/sources/pages lists");
    u64::from_str_radix(&given.0, 16).map_err(|_| Fault::validation(field, what()))
}

fn keys_of(field: &str, given: PageKeys) -> Result<Vec<u64>, Fault> {
    given.0.iter().map(|key| key_of(field, key)).collect()
}

impl Operation for ListSources {
    type Output = Sources;
    const TITLE: &str = "List the sources of documents";
    const DESCRIPTION: &str = "The sources with a name, in the projects that the caller reads.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::ListSourcesRequest {
            source: Some(wire::DocumentSource {
                project: self.project.0,
                ..Default::default()
            }),
            ..Default::default()
        };
        let listed = cx.send(request).await?.sources.into_iter().map(|source| Source {
            project: source.project,
            source: source.name,
            pages: source.pages,
            sections: source.sections,
        });
        Ok(Reply::from(Sources {
            sources: listed.collect(),
        }))
    }
}

impl Operation for ListPages {
    type Output = Pages;
    const TITLE: &str = "List a source's pages";
    const DESCRIPTION: &str = "Without `source` and `folder`, these are all pages of the project that have no source.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::ListSourcesRequest {
            source: self.source.into_wire(),
            lists_pages: true,
            path: self.path.map(|path| path.0).unwrap_or_default(),
            is_sample: self.sample,
            ..Default::default()
        };
        let reply = cx.send(request).await?;
        let mut output = Pages {
            pending_vectors: reply.pending_vectors,
            unnamed_pages: reply.unnamed_pages,
            nothing_to_take_over: reply.has_nothing_to_take_over,
            corrected: reply.corrected.into_iter().map(key_text).collect(),
            only_guarded: reply.only_guarded.into_iter().map(key_text).collect(),
            ..Pages::default()
        };
        for page in reply.pages {
            if page.sections == 0 {
                output.gone.push(key_text(page.key));
                continue;
            }
            output.pages.push(StoredPage {
                key: key_text(page.key),
                path: page.path,
                sections: page.sections,
                date: page.date.map(time),
                status: page.status,
                title: page.title,
                author: page.author,
            });
        }
        Ok(output.into())
    }
}

impl Operation for ListSections {
    type Output = PageSections;
    const TITLE: &str = "Read a page";
    const DESCRIPTION: &str = "The sections of one page of a source, with people's edits.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::ListSourcesRequest {
            source: self.source.into_wire(),
            lists_pages: true,
            page: Some(key_of("page", &self.page)?),
            ..Default::default()
        };
        let stored = cx.send(request).await?.sections;
        let original = stored.iter().find_map(|memory| original_url(&attributes(memory)));
        let sections = stored.into_iter().map(|memory| PageSection {
            id: id(&memory.id),
            label: memory.label,
            content: memory.content,
            state: memory.state,
        });
        Ok(Reply::from(PageSections {
            sections: sections.collect(),
            original_url: original.unwrap_or_default(),
        }))
    }
}

impl Operation for ImportPages {
    type Output = PagesImported;
    const TITLE: &str = "Import pages";
    const DESCRIPTION: &str = "Make each page match its file. No other page changes, and a call can be repeated.";
    const EFFECT: Effect = Effect::IdempotentWrite;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        // A source overrules people's corrections, and its report quotes them.
        if !self.source.source.0.trim().is_empty() {
            cx.caller.require(KeyScopes::GRAPH_READ)?;
        }
        let mut base_url = self.base_url.map(|given| given.0);
        if let Some(url) = base_url.as_mut().filter(|url| !url.is_empty()) {
            *url = web_address(url).map_err(|why| Fault::validation("base_url", format!("field 'base_url' {why}")))?;
        }
        let mut head = wire::ImportPagesRequest {
            base_url,
            is_whole_folder: !self.is_single_file && !self.source.folder.0.is_empty(),
            ends_folder: self.ends_folder,
            skips_takeover: self.skip_takeover,
            is_administrator: cx.caller.scopes.contains(KeyScopes::ADMIN_WRITE),
            source: self.source.into_wire(),
            missing: keys_of("missing", self.missing)?,
            modified_at: self.modified_at.map(|at| at.0),
            batch: self.batch.map(|batch| batch.0.into()),
            dry_run: self.dry_run,
            ..Default::default()
        };
        for moved in self.moved.0 {
            head.moved.push(wire::SectionDeparture {
                page: key_of("moved", &moved.page)?,
                section: moved.section.to_vec(),
            });
        }
        let mut files = Vec::new();
        for file in self.files.0 {
            let committed_at = file.committed_at.map(|text| times::parse(&text, cx.now)).transpose();
            let invalid =
                |why| Fault::validation("committed_at", format!("field 'committed_at' is a value which {why}"));
            files.push(wire::import_pages_request::File {
                path: file.path.0,
                text: file.text.0,
                committed_at: committed_at.map_err(invalid)?.map(|at| at.0),
                reader: file.reader.map(|reader| reader.0).unwrap_or_default(),
                release: file.release == Some(true),
            });
        }
        let reply = Box::pin(documents::import(cx.app, cx.caller, &cx.call, head, &files)).await?;
        let mut pages = Vec::new();
        for (file, result) in files.into_iter().zip(reply.results) {
            let conflicts = result.notices.into_iter().map(|notice| conflict_of(&file.path, notice));
            pages.push(PageImported {
                conflicts: conflicts.collect(),
                path: file.path,
                created: result.created,
                updated: result.updated,
                removed: result.removed,
                returned: result.returned,
                renamed_from: result.renamed_from.map(key_text),
                has_copy: result.has_copy,
                is_draft: result.is_draft,
                refusal: result.refusal,
                warnings: result.warnings,
                departed: result.departed.iter().map(departed_section).collect(),
                arrived: result.arrived.iter().map(departed_section).collect(),
                held: result.held.map(|held| HeldText {
                    reason: held.reason,
                    needs_administrator: held.needs_administrator,
                    text: if cx.caller.scopes.contains(KeyScopes::GRAPH_READ) {
                        held.text
                    } else {
                        String::new()
                    },
                    released: held.is_released,
                    keeps_page: held.keeps_page,
                }),
            });
        }
        Ok(Reply::from(PagesImported {
            pages,
            batch: reply.batch,
            dry_run: self.dry_run,
            holds_text: true,
        }))
    }
}

impl Operation for RemovePages {
    type Output = PagesRemoved;
    const TITLE: &str = "Remove pages";
    const DESCRIPTION: &str = "Move pages to the trash. An import brings them back with their corrections.";
    const EFFECT: Effect = Effect::Destructive;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let request = wire::RemovePagesRequest {
            context: None,
            source: self.source.into_wire(),
            pages: keys_of("pages", self.pages)?,
            batch: self.batch.map(|batch| batch.0.into()),
        };
        let reply = cx.send(request).await?;
        Ok(Reply::from(PagesRemoved {
            sections: reply.sections,
            batch: reply.batch,
        }))
    }
}
