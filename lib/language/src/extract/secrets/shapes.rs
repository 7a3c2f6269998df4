//! Secrets that need no name: tokens with a well-known shape, credentials in URLs, and the short flags of some programs.

use super::names::is_listed;
use super::values::{Value, head, is_mixed, is_reference, looks_random};
use super::{Secret, SecretKind, Site, is_word_character};

/// Prefixes of tokens, by the least number of characters after them.
const PREFIXES: [(usize, &str); 5] = [
    (
        10,
        "sk_live_ sk_test_ pk_live_ rk_live_ rk_test_ xoxb- xoxp- xoxa- xoxr- xoxs- xoxe- xapp- glpat-",
    ),
    (
        16,
        "sk- AKIA ASIA whsec_ GOCSPX- glrt- gldt- glptt- dckr_pat_ sq0atp- sq0csp- sb_secret_",
    ),
    (
        20,
        "ghp_ gho_ ghu_ ghs_ ghr_ github_pat_ hf_ npm_ dop_v1_ doo_v1_ SG. pypi- shpat_ shpss_ shpca_ gsk_ xai- pplx- r8_ \
         nvapi- ya29. hvs. hvb. lin_api_ ntn_ sbp_ sntrys_ sntryu_ glsa_ glc_ tskey- dp.pt. dp.st. pul- PMAK- NRAK- ATATT \
         figd_ rubygems_ pscale_pw_ pscale_tkn_ nfp_ lsv2_ tvly- pcsk_ xkeysib- AGE-SECRET-KEY-1 fm2_ ops_ey",
    ),
    (30, "AIza dapi key- secret_ re_ wga_ wgc_ wgd_ wgi_ wgr_ wgs_"),
    // Keys of this product: environment, id, secret, check.
    (48, "wg_"),
];
/// Longest part of a URL in which its credentials are sought.
const AUTHORITY_BYTES_MAX: usize = 512;
/// Hosts whose paths are the credential.
const WEBHOOKS: [&str; 4] = [
    "hooks.slack.com/services/",
    "discord.com/api/webhooks/",
    "discordapp.com/api/webhooks/",
    "api.telegram.org/bot",
];

pub(super) fn find(site: Site<'_>) -> Option<Secret> {
    let word = site.word.trim_start_matches(['-', '.', '_']);
    let (start, end) = (site.position(site.after) - word.len(), site.position(site.after));
    let (kind, end) =
        if word.len() > 40 && word.starts_with("eyJ") && word.trim_end_matches('.').matches('.').count() >= 2 {
            (SecretKind::Token, end)
        } else if has_prefix(word, site.before.ends_with('/')) {
            (SecretKind::ApiKey, end)
        } else if let Some(length) = bot_token(site) {
            (SecretKind::ApiKey, end + length)
        } else if site.after.strip_prefix("://").is_some_and(has_credentials) {
            let url = site
                .after
                .find(|c: char| c.is_whitespace() || matches!(c, '"' | '\'' | '`' | '\\'));
            (SecretKind::Credentials, end + url.unwrap_or(site.after.len()))
        } else {
            return None;
        };
    Some(Secret { kind, start, end })
}

fn has_prefix(word: &str, is_in_path: bool) -> bool {
    PREFIXES
        .iter()
        .filter(|(least, _)| word.len() > *least)
        .any(|(least, prefixes)| {
            prefixes
                .split(' ')
                .filter_map(|prefix| word.strip_prefix(prefix))
                .any(|rest| {
                    // Words joined by hyphens or underscores begin like some of these.
                    let longest = rest.split(['-', '_', '.']).map(str::len).max().unwrap_or(0);
                    let is_drawn = looks_random(rest) || (longest >= 16 && (!is_in_path || is_mixed(rest)));
                    rest.len() >= *least && is_drawn && !rest.contains("xxxx")
                })
        })
}

/// The length of what follows the bot's number in a Telegram token.
fn bot_token(site: Site<'_>) -> Option<usize> {
    let secret = head(site.after.strip_prefix(":AA")?, 64);
    let length = secret.find(|c| !is_word_character(c)).unwrap_or(secret.len());
    (site.word.bytes().all(|byte| byte.is_ascii_digit()) && length >= 30).then_some(":AA".len() + length)
}

/// `user:password@host`, `token@host`, or a webhook.
fn has_credentials(rest: &str) -> bool {
    let url = head(rest, AUTHORITY_BYTES_MAX)
        .split(|c: char| c.is_whitespace() || matches!(c, '"' | '`'))
        .next()
        .unwrap_or_default();
    if let Some(path) = WEBHOOKS.iter().find_map(|start| url.strip_prefix(start)) {
        return path.split(['/', ':']).any(looks_random);
    }
    let Some((user_info, _)) = url.split_once('@') else {
        return false;
    };
    match user_info.split_once(':') {
        // A token with a known prefix is found by itself.
        None => !user_info.contains('/') && looks_random(user_info) && !has_prefix(user_info, false),
        Some((user, password)) => {
            let is_port = password
                .trim_start_matches(|c: char| c.is_ascii_digit())
                .starts_with(['/', '?']);
            !user.contains('/') && !is_port && !is_reference(password) && password != "PASSWORD"
        }
    }
}

/// The short flag with which a program takes a password.
pub(super) fn program(word: &str) -> Option<&'static str> {
    match word {
        "mysql" | "mysqldump" | "mysqladmin" | "mariadb" => Some("-p attached"),
        "sshpass" | "login" | "mongo" | "mongosh" | "mongodump" | "mongorestore" | "cqlsh" | "cypher-shell" => {
            Some("-p")
        }
        "redis-cli" | "valkey-cli" => Some("-a"),
        "sqlcmd" | "mosquitto_pub" | "mosquitto_sub" => Some("-P"),
        "ldapsearch" | "ldapmodify" | "ldapadd" => Some("-w"),
        "curl" | "http" => Some("-u"),
        _ => None,
    }
}

pub(super) fn of_short_flag(site: Site<'_>, flag: Option<&str>) -> Option<Secret> {
    let (flag, word) = (flag.filter(|_| site.word.starts_with('-'))?, site.word);
    let separate = || site.after.strip_prefix([' ', '=']).map(Value::read);
    let (start, length) = match flag {
        "-p attached" => {
            let attached = word.strip_prefix("-p")?;
            let value = Value::read(site.after);
            match attached.len() {
                0 => (
                    site.position(value.from),
                    (!is_reference(value.text)).then(|| value.len())?,
                ),
                length if value.quote.is_empty() => (site.position(site.after) - length, length + value.len()),
                length => (site.position(site.after) - length, length),
            }
        }
        "-u" if is_listed("-u --user -a --auth", word) => {
            let value = separate()?;
            let (user, password) = value.text.split_once(':')?;
            let length = (!is_reference(password)).then(|| value.len() - user.len() - 1)?;
            (site.position(value.from) + user.len() + 1, length)
        }
        _ => {
            let value =
                separate().filter(|value| word == flag && !is_reference(value.text) && !value.text.starts_with('-'))?;
            // `-p 8080:80` is a port.
            let is_port = value.text.len() < 12 && value.text.bytes().all(|byte| byte.is_ascii_digit() || byte == b':');
            (site.position(value.from), (!is_port).then_some(value.len())?)
        }
    };
    (length > 0).then_some(Secret {
        kind: SecretKind::Password,
        start,
        end: start + length,
    })
}
