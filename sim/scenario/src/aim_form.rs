//! The raw tables of the message faults. Each selects messages with the same four keys: `from`,
//! `to`, `kind` and `nth`.

use serde::Deserialize;

use crate::fault::Until;
use crate::fault_form::{all, certain, form, some_delay};
use crate::kinds::Kinds;
use crate::select::Select;
use crate::units::{Count, Rate, Time};
use crate::value::{Choice, Ranged};

/// The keys with which a message fault selects messages.
#[derive(Clone, Copy, Debug)]
pub struct AimForm<'a> {
    /// The senders.
    pub from: &'a Select,
    /// The receivers.
    pub to: &'a Select,
    /// The message kinds.
    pub kind: &'a Kinds,
    /// The position of the only affected message among the matches, from 1. `None` affects all.
    pub nth: Option<&'a Ranged<Count>>,
}

macro_rules! aimed {
    ($(#[$doc:meta])* $name:ident { $($fields:tt)* }) => {
        form!(
            $(#[$doc])*
            $name {
                /// The senders.
                #[serde(default = "all")]
                from: Select,
                /// The receivers.
                #[serde(default = "all")]
                to: Select,
                /// The message kinds, as the system under test names them.
                #[serde(default)]
                kind: Kinds,
                /// The position of the only affected message among the matches, from 1.
                nth: Option<Ranged<Count>>,
                $($fields)*
            }
        );

        impl $name {
            /// Returns the keys that select messages.
            #[must_use]
            pub const fn aim(&self) -> AimForm<'_> {
                AimForm {
                    from: &self.from,
                    to: &self.to,
                    kind: &self.kind,
                    nth: self.nth.as_ref(),
                }
            }
        }
    };
}

aimed!(
    /// The table of `lose` and `corrupt`.
    AimedRateForm {
        /// The probability that a selected message is affected.
        #[serde(default = "certain")]
        rate: Ranged<Rate>,
    }
);
aimed!(
    /// The table of `duplicate`.
    DuplicateForm {
        /// The probability that a selected message is duplicated.
        #[serde(default = "certain")]
        rate: Ranged<Rate>,
        /// The longest extra delay of the copy.
        #[serde(default = "some_delay")]
        later: Ranged<Time>,
    }
);
aimed!(
    /// The table of `delay`.
    DelayForm {
        /// The extra delay.
        by: Ranged<Time>,
    }
);
aimed!(
    /// The table of `hold-back`.
    HoldBackForm {
        /// The event that releases the messages.
        #[serde(default)]
        until: Choice<Until>,
    }
);
