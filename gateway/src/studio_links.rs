//! The addresses at which Studio opens an item.

pub(crate) fn memory(base_url: &str, id: &str) -> String {
    link(base_url, &[("memory", id)])
}

/// A chat app may record without a session, and then only the turn tells which chat is meant.
pub(crate) fn conversation(base_url: &str, project: &str, session: &str, turn: &str) -> String {
    let chat = if session.is_empty() {
        ("turn", turn)
    } else {
        ("session", session)
    };
    link(base_url, &[("page", "conversations"), chat, ("of", project)])
}

fn link(base_url: &str, route: &[(&str, &str)]) -> String {
    let route = url::form_urlencoded::Serializer::new(String::new())
        .extend_pairs(route)
        .finish();
    format!("{base_url}/studio/#{route}")
}
