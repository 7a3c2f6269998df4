//! Cursor's rule files, rewritten as an AGENTS.md. Their front matter is not YAML: `globs: *.py` has no quotes.

/// The path under which such a file is imported.
pub(super) fn path_of(path: &str) -> Option<String> {
    let (stem, extension) = path.rsplit_once('.')?;
    let stem = extension
        .eq_ignore_ascii_case("mdc")
        .then_some(stem)
        .or((extension == "cursorrules").then_some(path))?;
    Some(format!("{stem}/AGENTS.md"))
}

/// Rules for some files only get a heading that says so, which every rule then starts with.
pub(super) fn to_markdown(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let parts = text
        .trim_start()
        .strip_prefix("---")
        .and_then(|rest| rest.split_once("\n---"));
    let (front, body) = parts.unwrap_or(("", &text));
    let mut from_globs = front.lines().skip_while(|line| !line.starts_with("globs:"));
    let inline = from_globs.next().map(|line| &line["globs:".len()..]);
    let globs = inline
        .into_iter()
        .chain(from_globs.map_while(|line| line.trim().strip_prefix('-')));
    let globs: Vec<&str> = globs
        .map(|glob| glob.trim_matches([' ', '[', ']']))
        .filter(|glob| !glob.is_empty())
        .collect();
    if globs.is_empty() || front.contains("alwaysApply: true") || body.trim().is_empty() {
        return body.to_owned();
    }
    let (mut markdown, mut is_code) = (format!("## In {}\n", globs.join(", ").replace('"', "")), false);
    for line in body.lines() {
        is_code ^= line.trim_start().starts_with("```");
        let is_heading = !is_code && line.starts_with('#') && line.trim_start_matches('#').starts_with(' ');
        markdown.extend([if is_heading { "##" } else { "" }, line, "\n"]);
    }
    markdown
}
