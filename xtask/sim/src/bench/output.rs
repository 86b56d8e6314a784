//! Prints the figures as a text table, a Markdown table or JSON.

use serde::Serialize;
use synod_reports::measurement::Measurement;
use synod_reports::table::{self, rounded};

use super::goals::{self, Better, Goal, Standing};

/// The output format of `bench`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, clap::ValueEnum)]
pub enum Format {
    /// A text table
    #[default]
    Human,
    /// A Markdown table
    Markdown,
    /// The array of `synod bench --format json`, with each figure's floor, aim and standing
    Json,
}

/// Prints the figures and then the notes. `about` is the line above a table.
pub fn print(figures: &[Measurement], notes: &[String], format: Format, about: &str) {
    let heading = ["figure", "unit", "median", "min..max", "floor", "aim", ""];
    let rows: Vec<_> = figures.iter().map(row).collect();
    match format {
        Format::Json => println!(
            "{}",
            serde_json::to_string_pretty(&figures.iter().map(Line::new).collect::<Vec<_>>())
                .expect("figures serialise to JSON")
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

/// A figure and its goal, as printed in JSON.
#[derive(Serialize)]
struct Line<'a> {
    #[serde(flatten)]
    figure: &'a Measurement,
    floor: Option<f64>,
    aim: Option<f64>,
    standing: &'static str,
}

impl<'a> Line<'a> {
    fn new(figure: &'a Measurement) -> Self {
        let goal = goals::of(figure);
        let standing = match goal.map(|goal| goal.compare(figure.median)) {
            None => "no goal",
            Some(Standing::Missed) => "missed",
            Some(Standing::Met) => "met",
            Some(Standing::Aim) => "aim met",
        };
        Self {
            figure,
            floor: goal.map(|goal| goal.floor),
            aim: goal.map(|goal| goal.aim),
            standing,
        }
    }
}

fn row(figure: &Measurement) -> Vec<String> {
    let goal = goals::of(figure);
    let mark = |value: Option<f64>| value.map(rounded).unwrap_or_default();
    vec![
        figure.name.clone(),
        figure.unit.clone(),
        rounded(figure.median),
        if figure.min == figure.max {
            String::new()
        } else {
            format!("{}..{}", rounded(figure.min), rounded(figure.max))
        },
        mark(goal.map(|goal| goal.floor)),
        mark(goal.map(|goal| goal.aim)),
        goal.map(|goal| standing(goal, figure.median))
            .unwrap_or_default(),
    ]
}

fn standing(goal: &Goal, value: f64) -> String {
    let by = match goal.better {
        Better::More => 1.0 - value / goal.floor,
        Better::Less => value / goal.floor - 1.0,
    };
    match goal.compare(value) {
        Standing::Aim => "aim met".to_owned(),
        Standing::Met => "met".to_owned(),
        Standing::Missed => format!("MISSED by {:.0} %", (100.0 * by).ceil()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_shows_by_how_much_a_floor_is_missed() {
        let last = |name: &str, value: f64| row(&Measurement::new(name, "", &[value]))[6].clone();
        assert_eq!(last("messages of a run", 8_000.0), "MISSED by 20 %");
        assert_eq!(last("two workers against one", 1.8), "met");
        assert_eq!(last("accounted memory of a run", 5e6), "MISSED by 25 %");
        assert_eq!(last("something else", 1.0), "");
    }

    #[test]
    fn json_has_the_fields_of_synod_bench_and_of_the_goal() {
        let figure = Measurement::new("two workers against one", "times as fast", &[1.7]);
        let line = serde_json::to_value(Line::new(&figure)).unwrap();
        let fields: Vec<&str> = line
            .as_object()
            .unwrap()
            .keys()
            .map(String::as_str)
            .collect();
        assert_eq!(
            fields,
            [
                "name", "unit", "median", "min", "max", "runs", "floor", "aim", "standing"
            ]
        );
        assert_eq!(line["standing"], "missed");
    }
}
