//! `synod bugs`: lists and describes the bugs that can be injected into an engine.

use crate::terminal::CommandError;
use clap::{Args, Subcommand};
use synod_adapter::catalog::default_subject;
use synod_reports::table;
use synod_sweep::injectable_bugs::{bugs, find_bug};
use synod_sweep::scenario_source::find_subject;

use crate::exit;
use crate::options::{Format, json_document};
use crate::terminal::{print, print_stderr};

/// Arguments of `bugs`.
#[derive(Args, Clone, Debug)]
#[command(after_help = "\
Examples:
  synod bugs list
  synod bugs show accept-below-promise
  synod sweep --bug accept-below-promise       inject the bug

An injected bug is a deliberate mistake in an engine that is off unless --bug names it. It shows \
whether the scenarios and checks would catch such a mistake.")]
pub struct BugsArgs {
    /// The engine whose bugs to show [default: the engine that `sweep` tests]
    #[arg(long, env = "SYNOD_SUBJECT", value_name = "ENGINE", global = true)]
    subject: Option<String>,
    /// The output format
    #[arg(long, env = "SYNOD_FORMAT", value_enum, default_value_t, global = true)]
    format: Format,
    #[command(subcommand)]
    action: Action,
}

#[derive(Subcommand, Clone, Debug)]
enum Action {
    /// List all bugs
    List,
    /// Describe one bug
    Show {
        /// The bug's name
        name: String,
    },
}

/// Runs `synod bugs` and returns the exit status.
pub fn run(arguments: &BugsArgs) -> Result<u8, CommandError> {
    let subject = arguments.subject.as_deref().unwrap_or(default_subject());
    find_subject(Some(subject))?;
    let cards = bugs(subject);
    let format = arguments.format;
    match &arguments.action {
        Action::List if format == Format::Json => print(&json_document(&cards, format)),
        Action::List if format == Format::Jsonl => {
            cards
                .iter()
                .for_each(|card| print(&json_document(card, format)));
        }
        Action::List => {
            if cards.is_empty() {
                print_stderr(&format!("`{subject}` has no injectable bugs"));
            }
            let rows: Vec<_> = cards
                .iter()
                .map(|card| {
                    vec![
                        card.name.clone(),
                        card.component.clone(),
                        card.class.clone(),
                        card.difficulty.clone(),
                    ]
                })
                .collect();
            print(&table::plain(
                &["bug", "component", "class", "difficulty"],
                &rows,
            ));
        }
        Action::Show { name } => match find_bug(subject, name)? {
            card if format != Format::Human => print(&json_document(&card, format)),
            card => print(&format!(
                "{}\n  {}\n  component   {}\n  class       {}\n  difficulty  {}\n  source      \
                 {}\n  inject with {} sweep --bug {}\n",
                card.name,
                card.behaviour,
                card.component,
                card.class,
                card.difficulty,
                card.source,
                crate::terminal::own_command(),
                card.name
            )),
        },
    }
    Ok(exit::PASSED)
}
