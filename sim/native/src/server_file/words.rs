//! Splits a command into words.

/// Returns the words of `command` as a shell would, or `None` if it has an open quote.
pub(crate) fn split(command: &str) -> Option<Vec<String>> {
    // `shlex` takes a backslash and a newline between two blanks for an empty word.
    let (mut joined, mut quote) = (String::new(), None);
    let mut rest = command.chars().peekable();
    while let Some(next) = rest.next() {
        match (quote, next) {
            (None | Some('"'), '\\') => {
                rest.next_if_eq(&'\r');
                let escaped = rest.next()?;
                joined.extend(
                    (escaped != '\n')
                        .then_some([next, escaped])
                        .into_iter()
                        .flatten(),
                );
                continue;
            }
            (None, '"' | '\'') => quote = Some(next),
            // A quote in a comment opens nothing.
            (None, '#') if joined.chars().last().is_none_or(char::is_whitespace) => {
                while rest.next_if(|it| *it != '\n').is_some() {}
                continue;
            }
            (Some(open), _) if open == next => quote = None,
            _ => {}
        }
        joined.push(next);
    }
    shlex::split(&joined)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_those_of_a_shell() {
        for command in [
            "a \\\n  b",
            "a\\\nb \\\n",
            "'a \\\n b' \"c\\\nd\" ''",
            "a\\\\ \\\n 'b\"' \\\n c # it's",
        ] {
            let script = format!("printf '%s|' {command}");
            let shell = std::process::Command::new("sh")
                .args(["-c", &script])
                .output()
                .unwrap();
            assert_eq!(
                split(command).unwrap().join("|") + "|",
                String::from_utf8(shell.stdout).unwrap()
            );
        }
        assert_eq!(split("a 'b"), None);
    }
}
