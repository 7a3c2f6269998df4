//! Reads a web page's own content, without its site's navigation.

mod css;
mod hidden;
mod tables;

use std::collections::HashSet;
use std::rc::Rc;

use anydoc::model::{Block, Document, ImageSource, Inline, LinkTarget, List, ListItem, MarkerKind, Style};
use html5ever::tendril::TendrilSink as _;
use html5ever::{ParseOpts, parse_document};
use markup5ever_rcdom::{Handle, Node, NodeData, RcDom};

use crate::report::{DEPTH_MAX, Error, Report};
use crate::styles::{Look, Position};

/// No reader sees their text as a part of the page.
const UNREAD: [&str; 13] = [
    "head", "script", "style", "template", "noscript", "svg", "iframe", "object", "canvas", "nav", "datalist", "rp",
    "rt",
];
/// They start and end a paragraph.
const BLOCKS: [&str; 22] = [
    "p",
    "div",
    "section",
    "article",
    "main",
    "header",
    "footer",
    "aside",
    "address",
    "figure",
    "figcaption",
    "details",
    "summary",
    "dl",
    "dt",
    "dd",
    "form",
    "fieldset",
    "legend",
    "center",
    "hr",
    "li",
];

fn name(node: &Handle) -> &str {
    match &node.data {
        NodeData::Element { name, .. } => &name.local,
        _ => "",
    }
}

fn attribute(node: &Handle, wanted: &str) -> Option<String> {
    let NodeData::Element { attrs, .. } = &node.data else {
        return None;
    };
    let attributes = attrs.borrow();
    let found = attributes.iter().find(|one| &*one.name.local == wanted)?;
    Some(found.value.to_string())
}

fn has_word(node: &Handle, name: &str, word: &str) -> bool {
    attribute(node, name).is_some_and(|words| words.split_whitespace().any(|one| one == word))
}

fn children(node: &Handle) -> Vec<Handle> {
    node.children.borrow().clone()
}

/// The node and all below it, in the page's order, each with its depth.
fn descendants(node: &Handle) -> Vec<(Handle, usize)> {
    let mut all = Vec::new();
    let mut waiting = vec![(node.clone(), 0)];
    while let Some((next, depth)) = waiting.pop() {
        waiting.extend(children(&next).into_iter().rev().map(|child| (child, depth + 1)));
        all.push((next, depth));
    }
    all
}

fn text_of(node: &Handle) -> String {
    let mut text = String::new();
    for (one, _) in descendants(node) {
        if let NodeData::Text { contents } = &one.data {
            text += &contents.borrow();
        }
    }
    text
}

pub(crate) fn read(text: &str, title: &mut String, report: &mut Report) -> Result<Document, Error> {
    let tree = parse_document(RcDom::default(), ParseOpts::default()).one(text);
    let all = descendants(&tree.document);
    if all.iter().any(|(_, depth)| *depth > DEPTH_MAX) {
        return Err(Error::TooDeep);
    }
    let nodes = Vec::from_iter(all.into_iter().map(|(node, _)| node));
    let head = nodes.iter().filter(|node| name(node) == "head").flat_map(children);
    if let Some(node) = head.into_iter().find(|node| name(node) == "title") {
        *title = Vec::from_iter(text_of(&node).split_whitespace()).join(" ");
    }
    let mut reader = Reader {
        classes: css::Classes::default(),
        hidden: HashSet::new(),
        places: 0,
        report,
    };
    for sheet in nodes.iter().filter(|node| name(node) == "style") {
        if attribute(sheet, "media").is_none_or(|media| media.contains("screen") || media.contains("all")) {
            reader.classes.add(&text_of(sheet));
        }
    }
    reader.hidden = hidden::elements(&nodes, &reader.classes.display_rules)?;
    let blocks = reader.inside(&content(&nodes).unwrap_or(&tree.document).clone(), &Context::default())?;
    Ok(Document {
        blocks,
        ..Document::default()
    })
}

/// Confluence and Notion mark a page's content in their own ways, and other sites as the standard says.
fn content(nodes: &[Handle]) -> Option<&Handle> {
    let marks: [fn(&Handle) -> bool; 3] = [
        |node| has_word(node, "id", "main-content") && has_word(node, "class", "wiki-content"),
        |node| name(node) == "article" && has_word(node, "class", "page"),
        |node| name(node) == "main" || has_word(node, "role", "main") || has_word(node, "id", "main-content"),
    ];
    for is_content in marks {
        let found = Vec::from_iter(nodes.iter().filter(|node| is_content(node)));
        // A link that skips the navigation may lead to an empty anchor.
        if let [only] = found[..]
            && !text_of(only).trim().is_empty()
        {
            return Some(only);
        }
    }
    None
}

/// What an element passes on to those inside it.
#[derive(Clone, Default)]
struct Context {
    style: Style,
    look: Look,
    link: Option<String>,
    is_preformatted: bool,
}

/// Blocks, of which the last paragraph may still grow.
#[derive(Default)]
struct Flow {
    blocks: Vec<Block>,
    inlines: Vec<Inline>,
}

impl Flow {
    fn end_paragraph(&mut self) {
        // A box belongs to the text after it, which Notion puts into another element.
        let is_box = |inline: &Inline| {
            matches!(inline, Inline::Checkbox(_)) || anydoc::model::inlines_are_empty(std::slice::from_ref(inline))
        };
        if !self.inlines.iter().all(is_box) {
            self.blocks.push(Block::Paragraph(std::mem::take(&mut self.inlines)));
        }
    }

    fn add(&mut self, block: Block) {
        self.end_paragraph();
        self.blocks.push(block);
    }

    fn finish(mut self) -> Vec<Block> {
        if !anydoc::model::inlines_are_empty(&self.inlines) {
            self.blocks.push(Block::Paragraph(self.inlines));
        }
        self.blocks
    }

    fn add_text(&mut self, text: &str, context: &Context) {
        let mut inlines = Vec::new();
        for (at, line) in text
            .replace(['\u{ad}', '\u{200b}', '\u{feff}'], "")
            .split('\n')
            .enumerate()
        {
            if at > 0 {
                inlines.push(if context.is_preformatted {
                    Inline::LineBreak
                } else {
                    Inline::plain(" ")
                });
            }
            inlines.push(Inline::Text {
                text: context.look.shown(line),
                style: context.style,
            });
        }
        match (&context.link, self.inlines.last_mut()) {
            (None, _) => self.inlines.extend(inlines),
            (
                Some(address),
                Some(Inline::Link {
                    content,
                    target: LinkTarget::External(open),
                }),
            ) if open == address => content.extend(inlines),
            (Some(address), _) => self.inlines.push(Inline::Link {
                content: inlines,
                target: LinkTarget::External(address.clone()),
            }),
        }
    }
}

/// The text of some blocks as that of one, for a heading or for code.
fn joined(blocks: Vec<Block>) -> Vec<Inline> {
    let mut all = Vec::new();
    for block in blocks {
        all.extend((!all.is_empty()).then_some(Inline::LineBreak));
        match block {
            Block::Paragraph(inlines) | Block::Heading { content: inlines, .. } => all.extend(inlines),
            Block::CodeBlock { text, .. } => all.push(Inline::plain(text)),
            Block::BlockQuote(blocks) => all.extend(joined(blocks)),
            Block::List(list) => all.extend(joined(list.items.into_iter().flat_map(|item| item.blocks).collect())),
            Block::Table(table) => all.extend(joined(tables::into_blocks(table))),
            Block::Rule | Block::Math(_) => {}
        }
    }
    all
}

struct Reader<'a> {
    classes: css::Classes,
    /// By selectors other than one class.
    hidden: HashSet<*const Node>,
    /// In all tables so far.
    places: usize,
    report: &'a mut Report,
}

impl Reader<'_> {
    /// `None` if the element is not shown.
    fn enter(&mut self, node: &Handle, outer: &Context) -> Option<Context> {
        let tag = name(node);
        let is_navigation = has_word(node, "role", "navigation") || has_word(node, "role", "search");
        if UNREAD.contains(&tag) || is_navigation {
            return None;
        }
        let classes = attribute(node, "class").unwrap_or_default();
        let mut of_sheets = self.classes.look(tag, &classes);
        if self.hidden.contains(&Rc::as_ptr(node)) || tag == "private" {
            of_sheets.is_hidden = Some(true);
        }
        let style = attribute(node, "style").unwrap_or_default();
        let mut look = css::look(&style).over(&of_sheets);
        // Layouts and animations set these on the elements around visible text.
        if css::is_invisible(&style) && children(node).iter().all(|child| name(child).is_empty()) {
            look.is_hidden = Some(true);
        }
        let is_closed = tag == "dialog" && attribute(node, "open").is_none();
        let has_hidden = attribute(node, "hidden").is_some_and(|value| value != "until-found");
        // A script shows a body that waits for it.
        if (look.is_hidden == Some(true) || has_hidden || is_closed) && !matches!(tag, "html" | "body") {
            self.report
                .leave_out("hidden_text", usize::from(!text_of(node).trim().is_empty()));
            return None;
        }
        let mut context = outer.clone();
        match tag {
            "b" | "strong" => context.style.bold = true,
            "i" | "em" => context.style.italic = true,
            "s" | "del" | "strike" => context.style.strike = true,
            "code" | "kbd" | "tt" | "samp" => context.style.code = true,
            "sup" | "sub" => {
                look.position = Some(if tag == "sup" {
                    Position::Raised
                } else {
                    Position::Lowered
                })
            }
            "pre" => context.is_preformatted = true,
            "a" => context.link = attribute(node, "href").filter(|address| !address.starts_with('#')),
            _ => {}
        }
        context.style.strike |= look.is_struck == Some(true);
        context.look = look.over(&outer.look);
        Some(context)
    }

    fn inside(&mut self, node: &Handle, context: &Context) -> Result<Vec<Block>, Error> {
        let mut flow = Flow::default();
        for child in children(node) {
            self.add(&child, context, &mut flow)?;
        }
        Ok(flow.finish())
    }

    fn add(&mut self, node: &Handle, outer: &Context, flow: &mut Flow) -> Result<(), Error> {
        if let NodeData::Text { contents } = &node.data {
            flow.add_text(&contents.borrow(), outer);
            return Ok(());
        }
        let Some(context) = self.enter(node, outer) else {
            return Ok(());
        };
        let tag = name(node);
        let value = |name: &str| attribute(node, name).unwrap_or_default();
        match tag {
            "h1" | "h2" | "h3" | "h4" | "h5" | "h6" => {
                let level = tag.trim_start_matches('h').parse().unwrap_or(1);
                flow.add(Block::heading(level, joined(self.inside(node, &context)?)));
            }
            "pre" => {
                let text = anydoc::model::inlines_to_plain_text(&joined(self.inside(node, &context)?));
                flow.add(Block::CodeBlock { lang: None, text });
            }
            "ul" | "ol" | "menu" => flow.add(Block::List(self.list(node, &context)?)),
            "blockquote" => flow.add(Block::BlockQuote(self.inside(node, &context)?)),
            "table" => self.table(node, &context, flow)?,
            "br" => flow.inlines.push(Inline::LineBreak),
            "img" => flow.inlines.push(Inline::Image {
                alt: value("alt"),
                source: ImageSource::Unavailable,
            }),
            "input" => match value("type").to_ascii_lowercase().as_str() {
                "checkbox" | "radio" => flow
                    .inlines
                    .push(Inline::Checkbox(attribute(node, "checked").is_some())),
                "hidden" | "password" | "submit" => {}
                _ => flow.add_text(&value("value"), &context),
            },
            "select" => {
                let mut options = descendants(node);
                options.retain(|(option, _)| name(option) == "option");
                let chosen = options
                    .iter()
                    .find(|(option, _)| attribute(option, "selected").is_some());
                flow.add_text(
                    &chosen
                        .or(options.first())
                        .map(|(option, _)| text_of(option))
                        .unwrap_or_default(),
                    &context,
                );
            }
            // Notion's boxes.
            _ if has_word(node, "class", "checkbox-on") => flow.inlines.push(Inline::Checkbox(true)),
            _ if has_word(node, "class", "checkbox-off") => flow.inlines.push(Inline::Checkbox(false)),
            _ => {
                let is_block = BLOCKS.contains(&tag);
                if is_block {
                    flow.end_paragraph();
                }
                for child in children(node) {
                    self.add(&child, &context, flow)?;
                }
                if is_block {
                    flow.end_paragraph();
                }
            }
        }
        Ok(())
    }

    fn list(&mut self, node: &Handle, context: &Context) -> Result<List, Error> {
        let marker = match (name(node), attribute(node, "type").as_deref()) {
            ("ol", Some("a")) => MarkerKind::LowerAlpha,
            ("ol", Some("A")) => MarkerKind::UpperAlpha,
            ("ol", Some("i")) => MarkerKind::LowerRoman,
            ("ol", Some("I")) => MarkerKind::UpperRoman,
            ("ol", _) => MarkerKind::Decimal,
            _ => MarkerKind::Bullet,
        };
        let number_in = |node: &Handle, name: &str| attribute(node, name)?.trim().parse::<u32>().ok().map(u64::from);
        let start = number_in(node, "start").unwrap_or(1);
        let mut items: Vec<ListItem> = Vec::new();
        let mut number = start;
        for child in children(node) {
            let mut flow = Flow::default();
            // Confluence's tasks.
            if name(&child) == "li" && has_word(node, "class", "inline-task-list") {
                flow.inlines
                    .push(Inline::Checkbox(has_word(&child, "class", "checked")));
            }
            self.add(&child, context, &mut flow)?;
            let blocks = flow.finish();
            match items.last_mut() {
                _ if blocks.is_empty() => {}
                // Editors put a list below an item beside that item.
                Some(item) if name(&child) != "li" => item.blocks.extend(blocks),
                _ => {
                    number = number_in(&child, "value").unwrap_or(number);
                    let marker_label = (number != start + items.len() as u64).then(|| marker.label(number));
                    items.push(ListItem { blocks, marker_label });
                    number += 1;
                }
            }
        }
        Ok(List { marker, start, items })
    }
}
