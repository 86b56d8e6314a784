//! The main help, which lists the commands in groups. `clap` has only one heading for them.

const GROUPS: &[(&str, &[&str])] = &[
    (
        "Find failures",
        &["sweep", "crash-points", "check-history", "diff"],
    ),
    ("Debug a failure", &["replay", "shrink", "explain", "trace"]),
    (
        "Set up your own tests",
        &["new-harness", "scenario", "run", "schema"],
    ),
    ("Process results", &["merge", "triage"]),
    ("Measure Synod", &["bugs", "hunt", "bench"]),
    ("Shell", &["completions", "man"]),
];

pub(crate) fn with_groups(command: clap::Command) -> clap::Command {
    let (header, literal) = (
        command.get_styles().get_header(),
        command.get_styles().get_literal(),
    );
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n".to_owned();
    for (title, names) in GROUPS {
        template += &format!("\n{header}{title}:{header:#}\n");
        for name in *names {
            let about = command
                .find_subcommand(name)
                .and_then(clap::Command::get_about);
            template += &format!(
                "  {literal}{name:15}{literal:#}{}\n",
                about.expect("the command exists")
            );
        }
    }
    template += &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}");
    command.help_template(template)
}

#[cfg(test)]
mod tests {
    #[test]
    fn help_lists_every_command_once() {
        let help = crate::definition().render_help().to_string();
        for command in crate::definition()
            .get_subcommands()
            .filter(|it| !it.is_hide_set())
        {
            let row = format!("\n  {} ", command.get_name());
            assert_eq!(help.matches(&row).count(), 1, "{row}: {help}");
        }
    }
}
