//! The raw tables of the message faults. Each selects messages with the same four keys: `from`,
//! `to`, `kind` and `nth`.

use serde::Deserialize;

use crate::fault::ReleaseEvent;
use crate::fault_form::{all, always, default_delay, form};
use crate::message_kinds::MessageKinds;
use crate::select::ReplicaSelection;
use crate::units::{Count, Rate, Time};
use crate::value::{Choice, Ranged};

/// The keys with which a message fault selects messages.
#[derive(Clone, Copy, Debug)]
pub struct MessageFilterForm<'a> {
    /// The senders.
    pub from: &'a ReplicaSelection,
    /// The receivers.
    pub to: &'a ReplicaSelection,
    /// The message kinds.
    pub kind: &'a MessageKinds,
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
                from: ReplicaSelection,
                /// The receivers.
                #[serde(default = "all")]
                to: ReplicaSelection,
                /// The message kinds, as the system under test names them.
                #[serde(default)]
                kind: MessageKinds,
                /// The position of the only affected message among the matches, from 1.
                nth: Option<Ranged<Count>>,
                $($fields)*
            }
        );

        impl $name {
            /// Returns the keys that select messages.
            #[must_use]
            pub const fn aim(&self) -> MessageFilterForm<'_> {
                MessageFilterForm {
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
    MessageRateForm {
        /// The probability that a selected message is affected.
        #[serde(default = "always")]
        rate: Ranged<Rate>,
    }
);
aimed!(
    /// The table of `duplicate`.
    DuplicateForm {
        /// The probability that a selected message is duplicated.
        #[serde(default = "always")]
        rate: Ranged<Rate>,
        /// The longest extra delay of the copy.
        #[serde(default = "default_delay")]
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
        until: Choice<ReleaseEvent>,
    }
);
