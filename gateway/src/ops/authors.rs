use super::prelude::*;

#[derive(Deserialize, JsonSchema)]
pub(super) struct NameAuthors {
    /// As in `author`, such as key:ID
    authors: List<Text<512>, 50>,
}

output! {
    pub(super) struct Authors {
        authors: Vec<Author>,
    }

    pub(super) struct Author {
        author: String,
        name: String,
    }
}

impl Operation for NameAuthors {
    type Output = Authors;
    const TITLE: &str = "Name authors";
    const DESCRIPTION: &str =
        "The names of the people and services behind these authors. Any other author is left out.";
    const EFFECT: Effect = Effect::Read;

    async fn run(self, cx: &Context<'_>) -> Outcome<Self> {
        let (mut authors, asked) = (Vec::new(), self.authors.into_strings());
        let names = cx.names(&asked).await;
        for author in asked {
            if let Some(PersonName { name, .. }) = names.person(&author) {
                authors.push(Author { author, name });
                continue;
            }
            let is_id = |id: &&str| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_alphanumeric());
            let Some(id) = author.strip_prefix("key:").filter(is_id) else {
                continue;
            };
            let key = cx.app.cluster.find_key(id).await?.key;
            let named = key.filter(|key| key.tenant_id == cx.tenant() && !key.name.is_empty());
            authors.extend(named.map(|key| Author { author, name: key.name }));
        }
        Ok(Authors { authors }.into())
    }
}
