//! The project that a repository's remotes name.

use std::path::Path;

use super::read;

pub(super) fn read_project(git_dir: &Path) -> Option<String> {
    of_config(&read(&git_dir.join("config")).ok()?)
}

pub(super) fn project_of_url(url: &str) -> Option<String> {
    of_config(&format!("[remote \"origin\"]\nurl = {}", url.lines().next()?))
}

fn of_config(config: &str) -> Option<String> {
    let ssh = std::env::home_dir().and_then(|home| read(&home.join(".ssh/config")).ok());
    parse(config, &ssh.unwrap_or_default())
}

/// Forks share their `upstream`. A repository whose name does not contain that of its upstream was made from a template.
fn parse(config: &str, ssh_config: &str) -> Option<String> {
    let (mut remotes, mut current) = (Vec::new(), None);
    for line in config.lines().map(str::trim) {
        if let Some(section) = line.strip_prefix('[') {
            current = section.strip_prefix("remote ").and_then(|rest| rest.split('"').nth(1));
        } else if let Some((name, (key, url))) = current.zip(line.split_once('='))
            && key.trim().eq_ignore_ascii_case("url")
        {
            remotes.push((name, url.trim().trim_matches('"')));
        }
    }
    let named = |wanted: &str| remotes.iter().find(|(name, _)| *name == wanted);
    let (_, first) = named("upstream").or_else(|| named("origin")).or(remotes.first())?;
    let upstream = normalise(first)?;
    let repository = upstream.rsplit('/').next()?;
    let is_other = |url: &&str| {
        normalise(url).is_some_and(|name| !name.rsplit('/').next().unwrap_or_default().contains(repository))
    };
    let url = named("origin").map(|(_, url)| *url).filter(is_other).unwrap_or(first);
    let name = normalise(url)?;
    let (host, path) = name.split_once('/')?;
    let real = host_name(ssh_config, host).filter(|_| !url.starts_with("http"));
    let project = real
        .and_then(|real| normalise(&format!("{real}:{path}")))
        .unwrap_or(name);
    Some(project)
}

/// The host behind an alias such as `work` or `github.com-work`. A real host name stays, wherever one person routes it.
fn host_name(ssh_config: &str, alias: &str) -> Option<String> {
    let mut applies = false;
    for line in ssh_config.to_lowercase().lines() {
        let mut words = line.split([' ', '\t', '=', '"']).filter(|word| !word.is_empty());
        match words.next() {
            Some("host" | "match") => applies = words.any(|pattern| pattern == alias),
            Some("hostname") if applies => {
                let real = words.next()?.replace("%h", alias);
                return (!alias.contains('.') || alias.contains(real.trim_start_matches("ssh."))).then_some(real);
            }
            _ => {}
        }
    }
    None
}

/// A name with more segments would be in the namespace `default`.
const SEGMENTS_MAX: usize = 8;

/// `HOST/PATH`, the same for every protocol, and without credentials. `None` for a path on this machine.
fn normalise(url: &str) -> Option<String> {
    let url = url.to_lowercase();
    let (authority, path) = match url.split_once("://") {
        Some(("file", _)) => return None,
        Some((_, rest)) => rest.split(['?', '#']).next()?.split_once('/')?,
        // One letter is a drive.
        None => url
            .split_once(':')
            .filter(|(host, _)| !(host.contains('/') || (cfg!(windows) && host.len() == 1)))?,
    };
    let host = authority.rsplit('@').next()?.split(':').next()?;
    let host = host
        .strip_prefix("ssh.")
        .or_else(|| host.strip_prefix("www."))
        .unwrap_or(host);
    let path = path.trim_matches('/').trim_end_matches(".git");
    // Bitbucket Data Center and Azure DevOps have other paths over HTTPS than over SSH.
    let path = path.strip_prefix("scm/").unwrap_or(path);
    let path = path
        .strip_prefix("v3/")
        .filter(|_| host == "dev.azure.com")
        .unwrap_or(path);
    let segments = path
        .split('/')
        .filter(|segment| !matches!(*segment, "" | "." | ".." | "_git"));
    let mut name = host.replace(|c| !is_legal(c), "-");
    for (number, segment) in segments.enumerate() {
        name.push(if number + 1 < SEGMENTS_MAX { '/' } else { '-' });
        name.push_str(&segment.replace(|c| !is_legal(c), "-"));
    }
    (!host.is_empty() && name.contains('/')).then_some(name)
}

fn is_legal(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '-' | '_' | '.')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_of_a_remote_gives_one_name() {
        for (urls, name) in [
            (
                "https://ana:token@GitHub.com/Acme/API.git/ git@github.com:acme/api.git",
                Some("github.com/acme/api"),
            ),
            (
                "ssh://git@ssh.github.com:443/acme/api git://github.com/acme/api",
                Some("github.com/acme/api"),
            ),
            (
                "https://o@dev.azure.com/o/p/_git/r git@ssh.dev.azure.com:v3/o/p/r",
                Some("dev.azure.com/o/p/r"),
            ),
            (
                "https://git.corp/scm/pay/api.git ssh://git@git.corp:7999/pay/api.git",
                Some("git.corp/pay/api"),
            ),
            ("git@git.sr.ht:~ana/api", Some("git.sr.ht/-ana/api")),
            ("https://h/1/2/3/4/5/6/7/8/9", Some("h/1/2/3/4/5/6/7-8-9")),
            ("/srv/api.git ../api file:///srv/api ./a:b https://host", None),
        ] {
            for url in urls.split(' ') {
                assert_eq!(normalise(url).as_deref(), name, "{url}");
            }
        }
    }

    #[test]
    fn forks_and_aliases_share_a_project_and_a_template_does_not() {
        let ssh = "Host job h.org-job\r\n\tHostName=H.org\r\nHost h.org\n HostName 10.0.0.1\n";
        for (origin, upstream, project) in [
            (
                "git@h.org:me/tides-fork",
                "https://h.org/port/tides",
                "h.org/port/tides",
            ),
            (
                "git@h.org:port/tides",
                "https://h.org/port/skeleton",
                "h.org/port/tides",
            ),
            ("git@job:port/tides", "git@job:port/skeleton", "h.org/port/tides"),
            ("/srv/copy", "git@h.org-job:port/tides", "h.org/port/tides"),
        ] {
            let config = format!("[remote \"origin\"]\nurl = {origin}\n[remote \"upstream\"]\nurl = {upstream}\n");
            assert_eq!(parse(&config, ssh).unwrap(), project, "{origin}");
        }
    }
}
