//! Tells the gateway which folders a file of rules concerns. It sees neither the repository nor where the file was.

use std::path::Path;

use serde_json::json;
use waggle_formats::vault::{RULES_FOR, is_rule_file};

use crate::project::{relative, work_tree};

/// The note with its folders in the front matter, if it is a package's file of instructions or is in `.claude/rules`.
pub(super) fn with_folders(place: &Path, text: String) -> String {
    let place = std::fs::canonicalize(Path::new(".").join(place.parent().unwrap_or(place))).map_or_else(
        |_| place.to_owned(),
        |folder| folder.join(place.file_name().unwrap_or_default()),
    );
    let folder = place.parent().unwrap_or(&place);
    let is_claudes = folder.ancestors().any(|one| one.ends_with(".claude/rules"));
    let base = work_tree(folder).map(|root| relative(root, folder)).unwrap_or_default();
    // A tool's folder, such as `.github`, holds the rules for the folder around it.
    let base: Vec<&str> = base.split('/').take_while(|part| !part.starts_with('.')).collect();
    let is_packages =
        is_rule_file(&place.file_stem().unwrap_or_default().to_string_lossy()) && !base.concat().is_empty();
    if is_claudes || is_packages {
        rewritten(&text, &base.join("/")).unwrap_or(text)
    } else {
        text
    }
}

/// `paths` is read by lines, because a glob without quotes is not YAML. `None` for an exported note.
fn rewritten(text: &str, base: &str) -> Option<String> {
    let text = text
        .trim_start_matches('\u{feff}')
        .replace("\r\n", "\n")
        .replace('\r', "\n");
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let is_fence = |line: &&str| line.trim_end() == "---";
    let end = lines
        .iter()
        .skip(1)
        .position(is_fence)
        .filter(|_| lines.first().is_some_and(is_fence));
    let (front, body) = end.map_or((&[][..], &lines[..]), |end| (&lines[1..=end], &lines[end + 2..]));
    let (mut kept, mut globs, mut is_in_paths) = (String::new(), Vec::new(), false);
    for line in front {
        if line.starts_with("node_id:") || line.starts_with(RULES_FOR) {
            return None;
        }
        is_in_paths = line.starts_with("paths:") || (is_in_paths && line.starts_with([' ', '\t', '-', ']', '#', '\n']));
        if is_in_paths {
            globs.extend(globs_of(line.trim_start_matches("paths:")));
        } else {
            kept.push_str(line);
        }
    }
    let inside = |glob: &str| {
        let glob = glob.trim_start_matches("./").trim_start_matches('/');
        let glob = glob
            .trim_end_matches("**/*")
            .trim_end_matches("**")
            .trim_end_matches('/');
        format!("{base}/{glob}").trim_matches('/').to_owned()
    };
    let mut folders: Vec<String> = globs.into_iter().map(inside).collect();
    if folders.is_empty() || folders.iter().any(|folder| folder == base) {
        folders = Vec::from_iter((!base.is_empty()).then(|| base.to_owned()));
    }
    Some(format!(
        "---\n{kept}{RULES_FOR}: {}\n---\n{}",
        json!(folders),
        body.concat()
    ))
}

/// The globs of one line. A comma between braces belongs to its glob.
fn globs_of(line: &str) -> impl Iterator<Item = &str> {
    let line = line.split(" #").next().unwrap_or_default().trim();
    let line = if line.starts_with('#') {
        ""
    } else {
        line.trim_start_matches(['-', ' ', '['])
    };
    let mut depth = 0_u32;
    let globs = line.trim_end_matches(']').split(move |c| {
        depth = match c {
            '{' => depth + 1,
            '}' => depth.saturating_sub(1),
            _ => depth,
        };
        c == ',' && depth == 0
    });
    globs
        .map(|glob| glob.trim_matches([' ', '"', '\'']))
        .filter(|glob| !glob.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_read_as_people_write_them() {
        for (front, base, expected) in [
            (
                "paths:\n  - \"src/ui/**\"\n  # old\n  - ./lib/*.rs # fast\n",
                "",
                r#"["src/ui","lib/*.rs"]"#,
            ),
            (
                "paths: **/*.{ts,tsx}, docs/**/*\n",
                "web",
                r#"["web/**/*.{ts,tsx}","web/docs"]"#,
            ),
            ("paths: [\n  'a',\n  'b/'\n]\n", "", r#"["a","b"]"#),
            ("paths: [\"**\", a]\n", "", "[]"),
            ("", "web", r#"["web"]"#),
        ] {
            let text = format!("\u{feff}---\n{front}owner: deck\n---\n- Moor to port.\n").replace('\n', "\r\n");
            let whole = format!("---\nowner: deck\nrules_for: {expected}\n---\n- Moor to port.\n");
            assert_eq!(rewritten(&text, base), Some(whole), "{front}");
        }
        assert_eq!(rewritten("Moor.", "a").unwrap(), "---\nrules_for: [\"a\"]\n---\nMoor.");
        assert_eq!(rewritten("---\nnode_id: 1\n---\n", "a"), None);
    }
}
