//! Offers to import the conversations that the clients logged before they were connected.

use super::Connect;
use super::hooks::ONLY_LISTED_FLAG;
use crate::commands::curate::{TOKENS_PER_CONVERSATION, estimated_tokens};
use crate::commands::transfer::{Folder, offer_import};
use crate::connect::clients::ALL;
use crate::connect::hooks::Hooks;
use crate::connect::places::Places;
use crate::output::{Format, print_error};
use crate::sharing;

/// `--yes` agrees only to the recording of new conversations. Nothing here fails the command, whose work is done.
pub(super) fn offer(args: &Connect, places: &Places) {
    let Ok(folder) = Folder::of_clients() else { return };
    let count = folder.log_count();
    let needs_switch = hooks_send_only_listed(args, places) && !sharing::sends_only_listed();
    let switch = if needs_switch { "WAGGLE_ONLY_LISTED=1 " } else { "" };
    print_error(&format!(
        "Your clients have {count} {} of earlier conversations, which `{switch}waggle import --find-logs` previews and imports. \
         In shared repositories, colleagues could then read those prompts, answers, commands and errors.",
        if count == 1 { "log" } else { "logs" }
    ));
    print_error(&format!(
        "Importing calls no model. Letting `waggle curate` make a project page of them would cost about {} tokens. \
         In a project with only a few conversations, each costs about {TOKENS_PER_CONVERSATION}.",
        estimated_tokens(count)
    ));
    let may_ask = !args.yes && !needs_switch && args.output.format() == Format::Table;
    if may_ask
        && crate::output::agrees("Preview that import now? [y/N] ")
        && let Err(error) = args.client.public().and_then(|client| offer_import(&folder, &client))
    {
        print_error(&format!("warning: the import is incomplete: {error:#}"));
    }
}

fn hooks_send_only_listed(args: &Connect, places: &Places) -> bool {
    let mut all = ALL.iter().filter_map(|client| Hooks::find(client.id));
    all.any(|hooks| {
        let settings = crate::project::read(&hooks.file(places, args.which.project_dir.as_deref()));
        settings.is_ok_and(|text| text.contains(ONLY_LISTED_FLAG.trim()))
    })
}
