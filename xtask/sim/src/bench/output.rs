//! Prints the figures as a text table, a Markdown table or JSON.

use synod_reports::measurement::Measurement;
use synod_reports::table::{self, rounded};

/// The output format of `bench`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, clap::ValueEnum)]
pub enum Format {
    /// A text table
    #[default]
    Human,
    /// A Markdown table
    Markdown,
    /// The array of `synod bench --format json`
    Json,
}

/// Prints the figures and then the notes. `about` is the line above a table.
pub fn print(figures: &[Measurement], notes: &[String], format: Format, about: &str) {
    let heading = ["figure", "unit", "median", "min..max"];
    let rows: Vec<_> = figures.iter().map(row).collect();
    match format {
        Format::Json => println!(
            "{}",
            serde_json::to_string_pretty(figures).expect("figures serialise to JSON")
        ),
        Format::Human => print!("{about}\n\n{}", table::plain(&heading, &rows)),
        Format::Markdown => print!("{about}\n\n{}", table::markdown(&heading, &rows)),
    }
    for note in notes {
        match format {
            Format::Json => eprintln!("note: {note}"),
            Format::Human | Format::Markdown => println!("\nnote: {note}"),
        }
    }
}

fn row(figure: &Measurement) -> Vec<String> {
    vec![
        figure.name.clone(),
        figure.unit.clone(),
        rounded(figure.median),
        if figure.min == figure.max {
            String::new()
        } else {
            format!("{}..{}", rounded(figure.min), rounded(figure.max))
        },
    ]
}
