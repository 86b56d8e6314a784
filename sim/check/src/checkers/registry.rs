//! The `checkers!` macro.
//!
//! The macro turns a list of checkers into one struct with static dispatch. A set of checks is a
//! `u64` with one bit per entry of `Checkers::NAMES`.

use crate::reason::FailureReason;

/// `Ok`, or the name of a check and the reason why it failed.
pub(crate) type SuiteResult = Result<(), (&'static str, FailureReason)>;

/// The reference model's bit in a set of checks. The checkers' bits follow in list order.
pub(crate) const MODEL_BIT: u64 = 1;

macro_rules! checkers {
    ($($field:ident::$checker:ident,)+) => {
        use synod_adapter::ids::Node;
        use synod_adapter::log_event::{LogEventKind, ProtocolFamily};

        use self::checker::Checker;
        use self::reference_model::ReferenceModel;
        use self::registry::{MODEL_BIT, SuiteResult};
        use self::signal::{Signal, SignalMask};
        use crate::trace::event::Event;
        $(use self::$field::$checker;)+

        /// Returns [`Checker::FAILS_WITHOUT_CLUSTER`] of the check with this name.
        pub fn fails_without_cluster(check: &str) -> bool {
            $((<$checker>::FAILS_WITHOUT_CLUSTER && check == <$checker>::NAME))||+
        }

        /// One instance of every checker.
        #[derive(Clone)]
        struct Checkers {
            $($field: $checker,)+
        }

        impl Checkers {
            const NAMES: &'static [&'static str] = &[reference_model::NAME, $(<$checker>::NAME,)+];

            /// The inputs of which each check needs at least one. The reference model needs a disk
            /// reader, because instrumentation events alone never prove that a value is chosen.
            const NEEDS: &'static [(&'static str, SignalMask)] =
                &[(reference_model::NAME, SignalMask::MEDIA), $((<$checker>::NAME, <$checker>::NEEDS),)+];

            /// The kinds of log event that each checker needs.
            const LOG_EVENTS: &'static [(&'static str, &'static [LogEventKind])] =
                &[$((<$checker>::NAME, <$checker>::LOG_EVENTS),)+];

            /// Returns whether the protocols of `family` lack the property of `check`.
            fn is_exempt(family: ProtocolFamily, check: &str) -> bool {
                $((check == <$checker>::NAME && <$checker>::EXEMPT_FAMILIES.contains(&family)))||+
            }

            fn new(replicas: u8) -> Self {
                Self { $($field: <$checker>::new(replicas),)+ }
            }

            /// Returns a copy in which all but the black-box checkers are reset.
            fn black_box_copy(&self, replicas: u8) -> Self {
                Self {
                    $($field: if <$checker>::CLIENT_VISIBLE {
                        self.$field.clone()
                    } else {
                        <$checker>::new(replicas)
                    },)+
                }
            }

            /// Returns the set of black-box checkers.
            fn client_visible() -> u64 {
                let mut bit = MODEL_BIT;
                let mut bits = 0;
                $(
                    bit <<= 1;
                    bits |= if <$checker>::CLIENT_VISIBLE { bit } else { 0 };
                )+
                bits
            }

            /// Returns the kinds of signals that the checks in `listening` subscribe to, and
            /// whether any of those checks uses the reference model.
            fn needs(listening: u64) -> (SignalMask, bool) {
                let mut bit = MODEL_BIT;
                let mut needs = (SignalMask::default(), listening & MODEL_BIT != 0);
                $(
                    bit <<= 1;
                    if listening & bit != 0 {
                        needs = (needs.0.union(<$checker>::SUBSCRIPTIONS), needs.1 || <$checker>::USES_MODEL);
                    }
                )+
                needs
            }

            /// Passes a signal to the checkers in `listening`. Only those in `enabled` may report a
            /// violation.
            #[inline]
            fn check_signal(
                &mut self,
                (listening, enabled): (u64, u64),
                kind: SignalMask,
                model: &ReferenceModel,
                signal: &Signal<'_>,
            ) -> SuiteResult {
                let mut bit = MODEL_BIT;
                $(
                    bit <<= 1;
                    if <$checker>::SUBSCRIPTIONS.intersects(kind)
                        && listening & bit != 0
                        && let Err(reason) = self.$field.check_signal(model, signal)
                        && enabled & bit != 0
                    {
                        return Err((<$checker>::NAME, reason));
                    }
                )+
                Ok(())
            }

            /// Like `check_signal`, for an event.
            fn check_event(
                &mut self,
                (listening, enabled): (u64, u64),
                model: &ReferenceModel,
                event: &Event<'_>,
            ) -> SuiteResult {
                let mut bit = MODEL_BIT;
                $(
                    bit <<= 1;
                    if <$checker>::SUBSCRIPTIONS.intersects(SignalMask::of_event(event)) && listening & bit != 0
                        && let Err(reason) = self.$field.check_event(model, event)
                        && enabled & bit != 0
                    {
                        return Err((<$checker>::NAME, reason));
                    }
                )+
                Ok(())
            }

            fn check_end(
                &mut self,
                enabled: u64,
                model: &ReferenceModel,
                ready_core: &[Node],
            ) -> SuiteResult {
                let mut bit = MODEL_BIT;
                $(
                    bit <<= 1;
                    if enabled & bit != 0 && let Err(reason) = self.$field.check_end(model, ready_core) {
                        return Err((<$checker>::NAME, reason));
                    }
                )+
                Ok(())
            }

            /// Returns each checker's number of comparisons, or `None` if it does not apply.
            fn counts(&self) -> impl Iterator<Item = Option<(&'static str, u64)>> + use<> {
                [$(self.$field.applies().then(|| (<$checker>::NAME, self.$field.checked())),)+]
                    .into_iter()
            }

            fn bytes(&self) -> u64 {
                size_of::<Self>() as u64 $(+ self.$field.bytes())+
            }
        }
    };
}

pub(crate) use checkers;
