//! Pasted output is masked, and the text around it is not.

use proptest::prelude::*;

use super::mask_own_output;

const ID: &str = "01a2aacc-2dc2-702c-8a52-5c6b0b8a8c75";

fn remaining(text: &str) -> String {
    let text = text.replace("ID", ID);
    let masked = mask_own_output(&text);
    assert_eq!(masked.len(), text.len());
    masked.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn output_is_masked_and_the_surrounding_prose_is_kept() {
    for output in [
        "project: \"café\"\ntotal_nodes_in_graph: 1\n## Facts\n- \"We use Redis\" [ID]\nnodes:\n- id: ID; label: \"x\"",
        "id: ID\r\nlabel: \"Cache\"\r\ncontent: \"We use Redis. It is fast.\"\r\nnode_type: fact",
        "- \"We use Redis\" [ID]",
        r#"- turn_id: ID; text: "token_estimate: 9\nWe use Redis."; score: 1"#,
        "validation_failed: field 'query' is blank",
        "{\n  \"id\": \"ID\",\n  \"content\": \"We use } Redis\",\n  \"node_type\": \"fact\"\n}",
        "{'id': 'ID', 'content': \"It's Redis\", 'node_type': 'fact'}",
        r#"{"retrieval_mode":"fusion","nodes":[{"content":"We use Red"#,
        r#"{"content":[{"text":"query: \"We use Redis\"\ntoken_estimate: 9\n"}]}"#,
        "# Memory bundle\n\n## Memory Summary\n\n1 current memory.\n\n## Decisions With Reasons\n\n- We use Redis",
    ] {
        let message = format!("I prefer tabs.\n{output}\n\n- We chose Svelte.");
        assert_eq!(remaining(&message), "I prefer tabs. - We chose Svelte.", "{output}");
    }
}

#[test]
fn output_is_found_inside_a_line() {
    for output in [
        r#"{"id":"ID","label":"We use Redis"}"#,
        r#"query: "We use Redis" truncated: false token_estimate: 12"#,
    ] {
        let message = format!("It returned: {output} We chose Svelte.");
        assert_eq!(remaining(&message), "It returned: We chose Svelte.");
    }
}

#[test]
fn similar_text_from_other_sources_is_kept() {
    for text in [
        "We decided to rename token_estimate and total_nodes_in_graph.",
        "We decided to use retrieval_mode: graph",
        "node_type: m5.large\nlabel: \"workers\"",
        r#"{"database": "mysql", "owner": "Rosa"}"#,
        "## Decisions in force\n- We use Redis",
        "## How To Use\n\n- Tests must pass",
    ] {
        assert_eq!(mask_own_output(text), text);
    }
}

proptest! {
    #[test]
    fn masking_preserves_offsets(
        text in r#"(token_estimate: |a: |# Memory bundle|- |\{"|[ \n"'\\{}\[:é語1n]){0,40}"#
    ) {
        let masked = mask_own_output(&text).into_owned();
        prop_assert_eq!(masked.len(), text.len());
    }
}
