//! Detects and unpacks the `[key value]` tuples of `jepsen.independent`.
//!
//! A tuple prints like any pair, so `:write [7 10]` could also write a pair to one register. Events
//! are held back until one of them settles the question; that is usually one of the first few.

use std::collections::BTreeMap;

use crate::history::data_type::BuiltinModel;
use crate::history::input::edn::Edn;
use crate::history::input::event::{Event, Kind};
use crate::history::input::function::Function;
use crate::history::input::line_error::EventError;

/// The layout of the `value` fields of a history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Layout {
    /// The arguments and results themselves.
    Plain,
    /// `[key value]` tuples.
    Tuples,
}

/// Decides the [`Layout`] of a history.
#[derive(Default)]
pub struct TupleDetector {
    layout: Option<Layout>,
    held: Vec<Event>,
    /// A held invocation has no argument. With tuples, only its completion names the key.
    awaits_keys: bool,
}

impl TupleDetector {
    /// The layout, once it is decided.
    pub fn layout(&self) -> Option<Layout> {
        self.layout
    }

    /// Returns whether any event is held back.
    pub const fn holds_events(&self) -> bool {
        !self.held.is_empty()
    }

    /// Takes the next event.
    pub fn push(&mut self, event: Event, data_type: BuiltinModel) {
        if is_bare(&event) {
            self.awaits_keys = true;
        } else if self.layout.is_none() && event.kind == Kind::Invoke {
            self.layout = proof(&event, data_type);
        }
        self.held.push(event);
    }

    /// Decides the layout at the end of the history, from weaker evidence.
    pub fn finish(&mut self, data_type: BuiltinModel) {
        let suggested = if self
            .held
            .iter()
            .any(|event| suggests_tuples(event, data_type))
        {
            Layout::Tuples
        } else {
            Layout::Plain
        };
        let layout = *self.layout.get_or_insert(suggested);
        if std::mem::take(&mut self.awaits_keys) && layout == Layout::Tuples {
            self.copy_keys_from_completions();
        }
    }

    /// Gives each invocation without an argument the key of its completion. A read without a result
    /// constrains nothing, so any key serves.
    fn copy_keys_from_completions(&mut self) {
        let key_of = |event: &Event| match &event.value {
            Some(Edn::List(items)) if items.len() == 2 => Some(items[0].clone()),
            _ => None,
        };
        let any_key = self.held.iter().find_map(key_of);
        let mut keys = BTreeMap::new();
        for event in self.held.iter_mut().rev() {
            if event.kind == Kind::Ok {
                keys.insert(event.process.clone(), key_of(event));
            } else if event.kind == Kind::Invoke {
                let key = keys.remove(&event.process).flatten();
                if is_bare(event) {
                    event.key =
                        key.or(any_key.clone().filter(|_| event.function == Function::Read));
                }
            }
        }
    }

    /// Removes and returns the events whose layout is known.
    pub fn release(&mut self) -> impl Iterator<Item = (Event, Layout)> {
        let layout = self
            .layout
            .filter(|it| *it == Layout::Plain || !self.awaits_keys);
        let count = if layout.is_some() { self.held.len() } else { 0 };
        self.held
            .drain(..count)
            .filter_map(move |event| Some((event, layout?)))
    }
}

/// Whether this is an invocation such as `:invoke :read nil`, which fits both layouts.
fn is_bare(event: &Event) -> bool {
    let is_empty = event.key.is_none() && matches!(event.value, None | Some(Edn::Nil));
    is_empty && event.kind == Kind::Invoke && event.function.returns_result()
}

/// The layout that an invocation proves, if any.
fn proof(event: &Event, data_type: BuiltinModel) -> Option<Layout> {
    let (None, Some(Edn::List(items))) = (&event.key, &event.value) else {
        return Some(Layout::Plain);
    };
    match (event.function, &items[..]) {
        (Function::Cas, [_, _, _]) => Some(Layout::Tuples),
        (Function::Cas, [_, Edn::List(pair)]) if pair.len() == 2 => {
            (data_type == BuiltinModel::KeyValue).then_some(Layout::Tuples)
        }
        (Function::Cas, _) | (Function::Txn, [Edn::List(_), ..]) => Some(Layout::Plain),
        (Function::Txn | Function::Append, [_, _]) => Some(Layout::Tuples),
        (_, [_, _]) if matches!(data_type, BuiltinModel::KeyValue | BuiltinModel::Counter) => {
            Some(Layout::Tuples)
        }
        (function, [_, Edn::Nil]) if function.has_no_argument() => Some(Layout::Tuples),
        (_, [_, _]) => None,
        _ => Some(Layout::Plain),
    }
}

/// Whether an event is hard to explain without tuples.
fn suggests_tuples(event: &Event, data_type: BuiltinModel) -> bool {
    let Some(Edn::List(items)) = &event.value else {
        return false;
    };
    match (event.function, event.kind, &items[..]) {
        // In a register of pairs, the expected value would be a pair or nil.
        (Function::Cas, Kind::Invoke, [key, _]) => !matches!(key, Edn::List(_) | Edn::Nil),
        // A set of pairs would hold nothing but pairs.
        (Function::Read, Kind::Ok, [key, Edn::List(_) | Edn::Set(_)]) => {
            data_type == BuiltinModel::Set && !matches!(key, Edn::List(_))
        }
        (Function::Contains, Kind::Ok, [_, _]) => true,
        (function, Kind::Invoke, [_, _]) => function.has_no_argument(),
        _ => false,
    }
}

/// Moves the key of `event` out of its tuple.
pub fn unpack(event: &mut Event) -> Result<(), EventError> {
    // The value of a failure may be replaced by an error. Its key is that of the invocation.
    if event.key.is_some() || matches!(event.kind, Kind::Fail | Kind::Info) {
        return Ok(());
    }
    match &mut event.value {
        Some(Edn::List(items)) if items.len() == 2 => {
            let value = items.pop();
            event.key = items.pop();
            event.value = value;
        }
        // `[key old new]`.
        Some(Edn::List(items)) if items.len() == 3 && event.function == Function::Cas => {
            event.key = Some(items.remove(0));
        }
        _ if event.kind == Kind::Ok && !event.function.returns_result() => {}
        _ => return Err(EventError::NotATuple),
    }
    Ok(())
}
