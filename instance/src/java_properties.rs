// SPDX-License-Identifier: Apache-2.0
//! The system properties that every JVM defines, with the values that it would have on this machine.

use nix::sys::utsname::uname;
use nix::unistd::{Uid, User};
use std::env;
use std::ffi::OsStr;
use std::path::PathBuf;

/// The variables of the broker's environment.
type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// The value of a standard property; `None` for other names.
pub fn standard(name: &str, environment: Variables<'_>) -> Option<String> {
    let text = |text: &OsStr| text.to_string_lossy().into_owned();
    // The JVM asks the user database, not $USER and $HOME. A container's user is often missing there.
    let user = || User::from_uid(Uid::current()).ok().flatten();
    Some(match name {
        "user.name" => user().map_or_else(|| "?".to_owned(), |user| user.name),
        "user.home" => match user() {
            Some(user) => text(user.dir.as_os_str()),
            None => environment("HOME").unwrap_or_else(|| "?".to_owned()),
        },
        "user.dir" => text(env::current_dir().ok()?.as_os_str()),
        "user.language" => locale(environment).0,
        "user.country" => locale(environment).1?,
        "java.home" => text(java_home(environment)?.as_os_str()),
        "java.io.tmpdir" => "/tmp".to_owned(),
        "file.separator" => "/".to_owned(),
        "path.separator" => ":".to_owned(),
        "line.separator" => "\n".to_owned(),
        "file.encoding" => "UTF-8".to_owned(),
        "os.name" if cfg!(target_os = "macos") => "Mac OS X".to_owned(),
        "os.name" => text(uname().ok()?.sysname()),
        "os.version" => text(uname().ok()?.release()),
        "os.arch" if cfg!(all(target_arch = "x86_64", not(target_os = "macos"))) => {
            "amd64".to_owned()
        }
        "os.arch" => env::consts::ARCH.to_owned(),
        _ => return None,
    })
}

/// The Java installation that Artemis's launcher would use. Configurations name it for its `cacerts`.
fn java_home(environment: Variables<'_>) -> Option<PathBuf> {
    if let Some(home) = environment("JAVA_HOME").filter(|home| !home.is_empty()) {
        return Some(home.into());
    }
    let path = environment("PATH")?;
    let java =
        env::split_paths(&path).find_map(|folder| folder.join("java").canonicalize().ok())?;
    Some(java.parent()?.parent()?.to_path_buf())
}

fn locale(environment: Variables<'_>) -> (String, Option<String>) {
    let set = |name| environment(name).filter(|value| !value.is_empty());
    let locale = ["LC_ALL", "LC_MESSAGES", "LANG"].into_iter().find_map(set);
    language_and_country(&locale.unwrap_or_default())
}

fn language_and_country(locale: &str) -> (String, Option<String>) {
    let name = locale.split(['.', '@']).next().unwrap_or_default();
    match name.split_once('_') {
        Some((language, country)) => (language.to_owned(), Some(country.to_owned())),
        None if ["", "C", "POSIX"].contains(&name) => ("en".to_owned(), None),
        None => (name.to_owned(), None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn the_user_and_the_system_are_those_that_the_shell_reports() {
        for (name, command) in [
            (
                "user.name",
                "id -un 2>/dev/null | grep -v '^[0-9]*$' || echo '?'",
            ),
            ("user.dir", "pwd -P"),
            ("os.version", "uname -r"),
        ] {
            let output = Command::new("sh")
                .args(["-c", command])
                .output()
                .expect("a shell");
            let expected = String::from_utf8_lossy(&output.stdout);
            assert_eq!(
                standard(name, &|_| None).as_deref(),
                Some(expected.trim_end()),
                "{name}"
            );
        }
        assert_eq!(standard("PATH", &|_| None), None);
    }

    #[test]
    fn a_locale_gives_language_and_country() {
        assert_eq!(
            language_and_country("de_AT.UTF-8@euro"),
            ("de".to_owned(), Some("AT".to_owned()))
        );
        assert_eq!(language_and_country("C.UTF-8"), ("en".to_owned(), None));
    }
}
