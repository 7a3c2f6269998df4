//! What differs between Windows and the other systems.

use std::env;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

/// On Windows only Git Bash sets `HOME`, and a client started from the desktop must find the same files.
pub(crate) fn home() -> Option<PathBuf> {
    env::var_os(if cfg!(windows) { "USERPROFILE" } else { "HOME" })
        .filter(|home| !home.is_empty())
        .map(PathBuf::from)
}

/// A directory as a coding client names it. On Windows, Cursor writes `/c:/work` for `C:\work`.
pub(crate) fn directory(given: &str) -> PathBuf {
    if cfg!(windows) {
        windows_path(given).into()
    } else {
        given.into()
    }
}

fn windows_path(given: &str) -> String {
    match given.strip_prefix('/').unwrap_or(given).split_once(':') {
        Some((drive, rest)) if drive.len() == 1 => {
            format!("{}:{}", drive.to_ascii_uppercase(), rest.replace('/', "\\"))
        }
        _ => given.to_owned(),
    }
}

/// `url` must be HTTP or HTTPS. No shell sees it.
pub(crate) fn open_browser(url: &str) -> std::io::Result<()> {
    let (program, handler) = match env::consts::OS {
        "windows" => ("rundll32", Some("url.dll,FileProtocolHandler")),
        "macos" => ("open", None),
        _ => ("xdg-open", None),
    };
    quiet(Command::new(program).args(handler).arg(url)).spawn().map(drop)
}

fn quiet(command: &mut Command) -> &mut Command {
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null())
}

/// What to start for a command's name. npm installs `.cmd` files on Windows, which only a shell would find.
pub(crate) fn program(name: &str) -> PathBuf {
    let path = env::var_os("PATH").filter(|_| cfg!(windows)).unwrap_or_default();
    let folders = env::split_paths(&path).filter(|folder| folder.is_absolute());
    let mut files =
        folders.flat_map(|folder| ["exe", "cmd"].map(|extension| folder.join(name).with_extension(extension)));
    files.find(|file| file.is_file()).unwrap_or_else(|| name.into())
}

/// Runs a person's own command line.
pub(crate) fn shell(script: &str) -> Command {
    let mut shell = Command::new(if cfg!(windows) { "cmd" } else { "sh" });
    #[cfg(windows)]
    std::os::windows::process::CommandExt::raw_arg(&mut shell, format!("/D /S /C \"{script}\""));
    #[cfg(unix)]
    shell.args(["-c", script]);
    shell
}

/// Starts a process that outlives this one. A coding client ends its hook's process group, and waits for its pipes to close.
pub(crate) fn detach(command: &mut Command) -> std::io::Result<Child> {
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(command, 0);
    #[cfg(windows)]
    {
        use std::os::windows::io::AsRawHandle as _;

        use windows_sys::Win32::Foundation::{HANDLE_FLAG_INHERIT, SetHandleInformation};
        const NEW_GROUP_WITHOUT_WINDOW: u32 = 0x0800_0200;
        for handle in [
            std::io::stdin().as_raw_handle(),
            std::io::stdout().as_raw_handle(),
            std::io::stderr().as_raw_handle(),
        ] {
            // SAFETY: the call touches no memory of ours, and fails harmlessly for a closed handle.
            #[expect(
                unsafe_code,
                reason = "the standard library cannot keep a child from inheriting these"
            )]
            unsafe {
                SetHandleInformation(handle, HANDLE_FLAG_INHERIT, 0)
            };
        }
        std::os::windows::process::CommandExt::creation_flags(command, NEW_GROUP_WITHOUT_WINDOW);
    }
    quiet(command).spawn()
}

#[test]
fn every_spelling_of_a_windows_directory_is_one_path() {
    for given in ["/c:/My Work/shop", "c:\\My Work\\shop", "C:/My Work/shop"] {
        assert_eq!(windows_path(given), "C:\\My Work\\shop");
    }
    assert_eq!(windows_path("\\\\host\\share"), "\\\\host\\share");
}
