//! Parses the lines of Jepsen's `history.txt` and `jepsen.log`.
//!
//! An operation is `[prefix] <process> <:type> <:f> <value> [error]`. Other log messages are
//! skipped. A line that resembles an operation but does not parse is an error, because skipping it
//! could hide a violation.

use crate::history::data_type::BuiltinModel;
use crate::history::input::edn::{Edn, Reader};
use crate::history::input::event::{Event, Kind, Parsed, ProcessId};
use crate::history::input::function::Function;
use crate::history::input::line_error::ParseError;
use crate::history::input::text::Line;

/// Parses one line.
pub fn parse(line: &Line, data_type: BuiltinModel) -> Result<Parsed, ParseError> {
    if line.is_blank_or_comment() {
        return Ok(Parsed::Other);
    }
    // rsyslog writes a tab as `#011`.
    if line.text.contains("#011:") {
        let text = line.text.replace("#011", "\t");
        return parse(&Line { text, ..*line }, data_type);
    }
    if is_operation_map(&line.text) {
        return Err(ParseError::MixedFormats);
    }
    let (mut previous, mut rest) = ("", &line.text[..]);
    // Jepsen also logs maps that contain operations, for example its analysis results.
    let mut open_maps = 0usize;
    let mut outside_maps = Vec::new();
    while let Some((word, after)) = next_word(rest) {
        if open_maps == 0 {
            if let Some(kind) = word.strip_prefix(':').and_then(Kind::named)
                && let Some(parsed) = operation(line.number, previous, kind, after, data_type)?
            {
                if holds_operation(after) {
                    return Err(ParseError::SeveralOperations);
                }
                return Ok(parsed);
            }
            outside_maps.push(word);
        }
        open_maps =
            (open_maps + word.matches('{').count()).saturating_sub(word.matches('}').count());
        (previous, rest) = (word, after);
    }
    if resembles_operation(line, &outside_maps) {
        let terminated = line.terminated;
        return Err(ParseError::DamagedOperation { terminated });
    }
    Ok(Parsed::Other)
}

/// Whether the whole message is an operation in EDN or JSON. Operations that Jepsen quotes in its
/// analysis are indented, or nested in another map.
fn is_operation_map(text: &str) -> bool {
    let Some(start) = text.find("{:").or_else(|| text.find("{\"")) else {
        return false;
    };
    let (prefix, map) = (&text[..start], &text[start + 1..]);
    let logger = prefix.trim_end_matches([' ', '-', ':']);
    let own_fields = map.split('{').next().unwrap_or_default();
    let has = |name: &str| {
        own_fields.contains(&format!(":{name} ")) || own_fields.contains(&format!("\"{name}\""))
    };
    (prefix.is_empty() || logger.ends_with("jepsen.util") || logger.ends_with("jepsen.print"))
        && ["process", "type", "f"].into_iter().all(has)
}

/// Whether `text` contains a process number, a type and a function in a row.
fn holds_operation(text: &str) -> bool {
    let words: Vec<&str> = text.split_whitespace().collect();
    words.windows(3).any(|triple| {
        triple[0].ends_with(|last: char| last.is_ascii_digit())
            && triple[1].strip_prefix(':').and_then(Kind::named).is_some()
            && triple[2]
                .strip_prefix(':')
                .and_then(Function::named)
                .is_some()
    })
}

fn next_word(text: &str) -> Option<(&str, &str)> {
    let text = text.trim_start();
    let end = text.find(char::is_whitespace).unwrap_or(text.len());
    (end > 0).then(|| text.split_at(end))
}

/// Parses the words around a `:type`. Returns `None` if they are prose.
fn operation(
    line: u32,
    process: &str,
    kind: Kind,
    rest: &str,
    data_type: BuiltinModel,
) -> Result<Option<Parsed>, ParseError> {
    let (function, rest) = next_word(rest).unwrap_or(("", ""));
    let name = function
        .strip_prefix(':')
        .or_else(|| function.strip_prefix('"')?.strip_suffix('"'));
    let id = ProcessId::named(process.strip_prefix(':').unwrap_or(process));
    let is_name = match &id {
        ProcessId::Name(name) => {
            Some(name.starts_with(char::is_alphanumeric) && !name.ends_with([':', ',']))
        }
        ProcessId::Number(_) => None,
    };
    // `{:type :info :f :start}` can continue on a line that has no brace.
    if is_name != Some(false) && process != ":type" && id.is_nemesis(Some(kind), name) {
        let is_prose = !process.starts_with(':') && is_name.is_some() && name.is_none();
        return Ok((!is_prose).then_some(Parsed::Nemesis));
    }
    match (is_name, name.and_then(Function::named)) {
        (Some(false), Some(_)) => return Err(ParseError::InvalidProcess(process.into())),
        (Some(_), None) => return Ok(None),
        _ => {}
    }
    let name = name.ok_or_else(|| ParseError::NoFunction(data_type, function.into()))?;
    let mut reader = Reader::new(rest, line);
    let (value, has_error) = match reader.next() {
        // Old versions of Jepsen have no error column, and replace the value:
        // `:fail :cas :timed-out`.
        Ok(Some((_, Edn::Keyword(_)))) | Err(_) if matches!(kind, Kind::Fail | Kind::Info) => {
            (None, true)
        }
        Ok(value) => (
            value.map(|(_, value)| value),
            !reader.rest().trim().is_empty(),
        ),
        Err(error) => return Err(error.into()),
    };
    // A tab precedes the error column. After a space, the text may be the rest of a value.
    if matches!(kind, Kind::Invoke | Kind::Ok)
        && has_error
        && !reader.rest().trim_start_matches(' ').starts_with('\t')
        && rest.starts_with('\t')
    {
        return Err(ParseError::TextAfterValue(reader.rest().trim().into()));
    }
    let event = Event::named(line, id, kind, name, value, data_type)?;
    Ok(Some(Parsed::Event(Event { has_error, ..event })))
}

/// Whether a line that did not parse has enough parts of an operation to be a damaged one.
fn resembles_operation(line: &Line, words: &[&str]) -> bool {
    let is_number = |word: &str| word.parse::<u64>().is_ok();
    // Any punctuation separates parts here, and a colon starts a new one: `1,:ok:read`.
    let spaced = words.join(" ").replace(':', " :");
    let parts: Vec<&str> = spaced
        .split(|c: char| !c.is_alphanumeric() && !matches!(c, ':' | '-'))
        .filter(|part| !matches!(*part, "" | ":"))
        .collect();
    let is_kind = |part: &str| Kind::named(part.trim_start_matches(':')).is_some();
    let is_function = |part: &str| Function::named(part.trim_start_matches(':')).is_some();
    let is_keyword = |part: &str| part.starts_with(':');
    let has_two_parts = parts.windows(2).any(|pair| {
        is_keyword(pair[0]) && is_kind(pair[0]) && is_keyword(pair[1]) && is_function(pair[1])
    }) || parts.windows(3).any(|triple| {
        // `12:00:00,123 INFO read timeout` is prose.
        let is_level = triple[1] == "INFO" || triple[1] == "info";
        is_number(triple[0]) && !is_level && is_kind(triple[1]) && is_function(triple[2])
    }) || words.windows(3).any(|triple| {
        // The type is misspelled or missing. In `3 :f :read` it is a key of a map.
        let is_named = |word: &str| is_keyword(word) && is_function(word);
        is_number(triple[0]) && triple[1] != ":f" && (is_named(triple[1]) || is_named(triple[2]))
    });
    // Only operations have a number, a tab and a keyword in a row.
    let columns: Vec<&str> = line.text.split('\t').collect();
    let has_columns = columns
        .windows(2)
        .any(|pair| pair[0].rsplit(' ').next().is_some_and(is_number) && pair[1].starts_with(':'));
    let is_cut = !line.terminated
        && match *words {
            [process] => is_number(process),
            [.., logger, "-", process] | [.., logger, process] if logger.contains("jepsen.") => {
                is_number(process)
            }
            [.., process, kind] => {
                is_number(process)
                    && [":invoke", ":ok", ":fail", ":info"]
                        .iter()
                        .any(|full| full.starts_with(kind))
            }
            _ => false,
        };
    has_two_parts || has_columns || is_cut
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> Result<Parsed, ParseError> {
        let line = Line {
            number: 1,
            text: text.trim_end_matches('\n').into(),
            terminated: text.ends_with('\n'),
        };
        parse(&line, BuiltinModel::Register)
    }

    #[test]
    fn operations_follow_any_prefix() {
        for prefix in [
            "",
            "INFO  jepsen.util - ",
            "2024-01-05 10:00:00,123{GMT}\tINFO\t[jepsen worker 3] jepsen.util: [ 17 ] ",
            "[main] ",
        ] {
            let Ok(Parsed::Event(event)) = parsed(&format!("{prefix}3\t:ok\t:read\t\"a  b\"\n"))
            else {
                panic!("{prefix}");
            };
            assert_eq!(event.process, ProcessId::Number(3));
            assert_eq!(event.value, Some(Edn::Text("a  b".into())));
        }
    }

    #[test]
    fn damaged_operations_are_errors() {
        for text in [
            "1\t:okay\t:read\t1\n",
            "1 :okay :read 1\n",
            "INFO jepsen.util - 1 ok :read 1\n",
            "1 ok read 1\n",
            "1 :read 1\n",
            "1 :ok read 1\n",
            "1 :ok :raed 1\n",
            "1\t:oc\t:raed\t1\n",
            "1:ok:read 1\n",
            "1,:ok,:read,1\n",
            ":ok :read 1\n",
            "INFO jepsen.util - :ok :read 1\n",
            "1 :ok :read [1\n",
            "{:process 1, :type :ok, :f :read, :value 2}\n",
            "INFO jepsen.util - {:process 1, :type :ok, :f :read, :value 2}\n",
            "{\"process\":1,\"type\":\"ok\",\"f\":\"read\",\"value\":2}\n",
            "0\t:ok\t:write\t1\t1\t:invoke\t:read\tnil\n",
            "0 :invoke :read nil1 :invoke :read nil\n",
            ":nemesis\t:info\t:start\tnil 1\t:ok\t:read\t2\n",
            "1\t:ok\t:read\t1 2\n",
            "INFO jepsen.util - 1 :o",
            "INFO jepsen.util - 1",
            "INFO [worker] jepsen.util: 1\t",
            "1",
        ] {
            assert!(parsed(text).is_err(), "{text}: {:?}", parsed(text));
        }
    }

    #[test]
    fn other_messages_are_skipped() {
        for text in [
            "INFO jepsen.core - Everything is :ok so far\n",
            "2024-01-05 10:00:00,123 INFO read timeout on n1\n",
            "INFO knossos.search: {:space 3, :op {:process 0 :type :ok :f :read :value 1}}\n",
            "INFO stats {:count 3 :ok 2 :fail 1}\n",
            "     :process 3 :f :read :type :info :value nil\n",
            "   :type :ok,\n",
            "   :ok-count 150,\n",
            "# 1 :ok :read 1\n",
            "\tat clojure.lang.AFn.run(AFn.java:22)\n",
            "INFO jepsen.core - Run complete, writing",
        ] {
            assert!(
                matches!(parsed(text), Ok(Parsed::Other)),
                "{text}: {:?}",
                parsed(text)
            );
        }
        assert!(matches!(
            parsed(":nemesis\t:info\t:start\t[unbalanced\n"),
            Ok(Parsed::Nemesis)
        ));
    }
}
