use std::os::unix::fs::{PermissionsExt as _, symlink};

use super::*;

fn mode(path: &Path) -> u32 {
    path.metadata().expect("a file").permissions().mode() & 0o777
}

fn change<'a>(path: &'a Path, before: Option<&'a str>, after: &'a str, time: &'a str) -> Change<'a> {
    Change {
        path,
        before,
        after: Some(after),
        secret: false,
        time,
    }
}

#[test]
fn a_change_keeps_mode_and_link_and_leaves_a_private_backup() {
    let dir = tempfile::tempdir().expect("directory");
    let (real, link) = (dir.path().join("real.json"), dir.path().join("link.json"));
    fs::write(&real, "old").expect("write");
    fs::set_permissions(&real, fs::Permissions::from_mode(0o664)).expect("chmod");
    symlink(&real, &link).expect("link");
    let backup = change(&link, Some("old"), "new", "1")
        .save()
        .expect("saved")
        .expect("a backup");
    assert!(is_link(&link));
    assert_eq!(
        (fs::read_to_string(&real).expect("read").as_str(), mode(&real)),
        ("new", 0o664)
    );
    assert_eq!(
        (fs::read_to_string(&backup).expect("read").as_str(), mode(&backup)),
        ("old", 0o660)
    );
    let secret = Change {
        secret: true,
        ..change(&link, Some("new"), "key", "2")
    };
    secret.save().expect("saved");
    assert_eq!(mode(&real), 0o600);
    let names: Vec<_> = fs::read_dir(dir.path())
        .expect("list")
        .flatten()
        .map(|entry| entry.file_name())
        .collect();
    assert_eq!(names.len(), 4, "no rest of writing is left: {names:?}");
}

#[test]
fn the_mode_comes_back_once_the_key_is_gone() {
    for (before, after) in [(0o644, 0o644), (0o664, 0o664), (0o640, 0o640), (0o600, 0o600)] {
        let dir = tempfile::tempdir().expect("directory");
        let path = dir.path().join("settings.json");
        fs::write(&path, "old").expect("write");
        fs::set_permissions(&path, fs::Permissions::from_mode(before)).expect("chmod");
        let secret = Change {
            secret: true,
            ..change(&path, Some("old"), "key", "1")
        };
        secret.save().expect("saved");
        assert_eq!(mode(&path), 0o600);
        change(&path, Some("key"), "old", "2").save().expect("saved");
        restore_mode(&path).expect("restored");
        assert_eq!(mode(&path), after, "{before:o}");
    }
    // What the owner closed later stays closed, though a key was here once.
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("settings.json");
    fs::write(&path, "old").expect("write");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).expect("chmod");
    for time in ["1", "3"] {
        let secret = Change {
            secret: true,
            ..change(&path, Some("old"), "key", time)
        };
        secret.save().expect("saved");
        change(&path, Some("key"), "old", &format!("{time}b"))
            .save()
            .expect("saved");
        restore_mode(&path).expect("restored");
        assert_eq!(mode(&path), if time == "1" { 0o644 } else { 0o600 });
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).expect("chmod");
    }
    // Without a key nothing was taken away.
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("settings.json");
    fs::write(&path, "old").expect("write");
    fs::set_permissions(&path, fs::Permissions::from_mode(0o604)).expect("chmod");
    change(&path, Some("old"), "new", "1").save().expect("saved");
    restore_mode(&path).expect("nothing to do");
    assert_eq!(mode(&path), 0o604);
}

#[test]
fn backups_are_bounded_and_newest_first() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("c.toml");
    fs::write(&path, "0").expect("write");
    for n in 0..8 {
        let (before, after, time) = (n.to_string(), (n + 1).to_string(), format!("2026-0{n}"));
        change(&path, Some(&before), &after, &time).save().expect("saved");
    }
    change(&path, Some("8"), "9", "2026-07")
        .save()
        .expect("the same moment twice");
    let kept: Vec<String> = backups(&path)
        .iter()
        .map(|path| fs::read_to_string(path).expect("read"))
        .collect();
    assert_eq!(kept, ["8", "7", "6", "5", "4"]);
}

#[test]
fn what_another_program_wrote_meanwhile_stays() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("c.json");
    fs::write(&path, "theirs").expect("write");
    let refused = change(&path, Some("old"), "ours", "1").save();
    assert!(matches!(refused, Err(FileError::Changed(_))), "{refused:?}");
    assert_eq!(fs::read_to_string(&path).expect("read"), "theirs");
    let gone = change(&dir.path().join("none"), Some("old"), "ours", "1").save();
    assert!(matches!(gone, Err(FileError::Changed(_))), "{gone:?}");
}

#[test]
fn what_is_no_text_is_refused() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("c.json");
    fs::write(&path, b"ab\xff").expect("write");
    assert!(matches!(read(&path), Err(FileError::NotText { at: 2, .. })));
    assert!(read(&dir.path().join("none")).expect("absent").is_none());
    assert!(read(dir.path()).is_err());
    symlink(dir.path().join("nowhere"), dir.path().join("dangling")).expect("link");
    assert!(
        read(&dir.path().join("dangling")).is_err(),
        "a link to nothing is not absence"
    );
}
