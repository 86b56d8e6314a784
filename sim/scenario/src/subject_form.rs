//! The raw `[subject]` section: the system under test and its engine-specific settings.

use std::collections::BTreeMap;
use std::fmt;

use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserializer, Error, MapAccess, Visitor};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::value::{Choice, Picks};

/// Engine-specific settings by name. Each is a word or a pick of words.
pub type SubjectSettings = BTreeMap<String, Choice<String>>;

/// The value of `subject = "raft"`, or the `[subject]` section.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct SubjectForm {
    /// The name of the system under test. `None` means the default.
    pub name: Option<String>,
    /// The engine-specific settings.
    pub own: SubjectSettings,
}

/// A word, or a pick of words.
pub(crate) struct Words(pub Vec<String>);

/// Replaces each number and boolean in the `[subject]` section of `document` by its text.
pub(crate) fn spell_scalars(document: &mut DeTable<'_>) {
    fn spell(value: &mut DeValue<'_>) {
        match value {
            DeValue::Boolean(flag) => *value = DeValue::String(flag.to_string().into()),
            DeValue::Integer(number) => *value = DeValue::String(number.to_string().into()),
            DeValue::Float(number) => *value = DeValue::String(number.to_string().into()),
            DeValue::Array(list) => list.iter_mut().for_each(|it| spell(it.get_mut())),
            DeValue::Table(table) => table.iter_mut().for_each(|(_, it)| spell(it.get_mut())),
            DeValue::String(_) | DeValue::Datetime(_) => {}
        }
    }
    let section = document.get_mut("subject").map(Spanned::get_mut);
    section
        .into_iter()
        .filter(|it| it.is_table())
        .for_each(spell);
}

impl<'de> Deserialize<'de> for Words {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;

        impl<'de> Visitor<'de> for Reader {
            type Value = Words;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a word, or a pick of words")
            }

            fn visit_str<E: Error>(self, word: &str) -> Result<Words, E> {
                Ok(Words(vec![word.to_owned()]))
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Words, A::Error> {
                Picks::deserialize(MapAccessDeserializer::new(map))?
                    .into_options()
                    .map(Words)
            }
        }

        deserializer.deserialize_any(Reader)
    }
}

impl<'de> Deserialize<'de> for SubjectForm {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;

        impl<'de> Visitor<'de> for Reader {
            type Value = SubjectForm;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("the name of a system under test, or a table of its settings")
            }

            fn visit_str<E: Error>(self, name: &str) -> Result<SubjectForm, E> {
                let name = Some(name.to_owned());
                Ok(SubjectForm {
                    name,
                    ..SubjectForm::default()
                })
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<SubjectForm, A::Error> {
                let mut form = SubjectForm::default();
                while let Some(key) = map.next_key::<String>()? {
                    if key == "name" {
                        form.name = Some(map.next_value()?);
                        continue;
                    }
                    let Words(words) = map.next_value()?;
                    form.own.insert(key, Choice(words));
                }
                Ok(form)
            }
        }

        deserializer.deserialize_any(Reader)
    }
}
