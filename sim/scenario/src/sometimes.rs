//! The keys that name a `sometimes` assertion of the engine.
//!
//! The released forms have no field for them. So `checks.sometimes` travels among the milestones, and
//! `when.sometimes` as the only kind of message in `sends`, each name with the prefix [`SOMETIMES`].

use synod_reports::markers::SOMETIMES;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::internal::fault::Trigger;
use crate::problem::Problem;

pub(crate) const KEY: &str = "sometimes";

impl Trigger {
    /// Returns the name of the `sometimes` assertion at which this trigger fires, if it is one.
    #[must_use]
    pub fn sometimes(&self) -> Option<&str> {
        self.message_kinds().first()?.strip_prefix(SOMETIMES)
    }
}

/// Moves `checks.sometimes` and the newer keys of `when` in `table` or below it to the key in which it travels.
pub(crate) fn lower(table: &mut DeTable<'_>) -> Result<(), Problem> {
    for (key, value) in table.iter_mut() {
        match (key.get_ref().as_ref(), value.get_mut()) {
            ("when", DeValue::Table(when)) => {
                crate::trigger_count::lower(when)?;
                crate::observed_trigger::lower(when)?;
            }
            ("checks", DeValue::Table(checks)) => lower_requirements(checks),
            (_, DeValue::Table(inner)) => lower(inner)?,
            (_, DeValue::Array(list)) => {
                for item in list.iter_mut() {
                    if let DeValue::Table(inner) = item.get_mut() {
                        lower(inner)?;
                    }
                }
            }
            _ => {}
        }
    }
    Ok(())
}

fn lower_requirements(checks: &mut DeTable<'_>) {
    let Some(mut names) = checks.remove(KEY) else {
        return;
    };
    let milestones = checks.remove("milestones").map(Spanned::into_inner);
    if let DeValue::Array(list) = names.get_mut() {
        list.iter_mut().for_each(add_prefix);
        if let Some(DeValue::Array(milestones)) = milestones {
            milestones.into_iter().for_each(|it| list.push(it));
        }
    }
    checks.insert(Spanned::new(names.span(), "milestones".into()), names);
}

fn add_prefix(name: &mut Spanned<DeValue<'_>>) {
    if let DeValue::String(name) = name.get_mut() {
        *name = format!("{SOMETIMES}{name}").into();
    }
}
