//! The macro that declares the conditions of `expect`.

/// Each row is `KEY FIELD: KIND => Variant(FORM => VALUE), SCOPE, DESCRIBE;`. The form is an
/// [`Operand`](super::operand::Operand), and the scope is `black_box` if a client could observe the condition.
/// The keys after `others:` are the parts of `Configuration`, and the period of the step.
macro_rules! expectations {
    (
        $(
            $(#[doc = $help:literal])+
            $key:literal $field:ident: $kind:expr $(, $option:ident($($argument:expr),*))*
                => $variant:ident($form:ty => $value:ty), $scope:ident, $describe:expr;
        )+
        others:
        $(
            $(#[doc = $other_help:literal])+
            $other_key:literal $other:ident: $other_form:ty = $other_kind:expr
                $(, $other_option:ident($($other_argument:expr),*))*;
        )+
    ) => {
        use self::operand::Operand;

        pub(crate) static EXPECT: $crate::key_types::Table = $crate::key_types::Table::new(
            "a key of `expect`",
            $crate::key_types::keys! {
                $($(#[doc = $help])+ $key: $kind $(, $option($($argument),*))*;)+
                $($(#[doc = $other_help])+ $other_key: $other_kind $(, $other_option($($other_argument),*))*;)+
            },
        );

        /// The keys that are a condition on their own.
        pub(crate) const CONDITION_KEYS: &[&str] = &[$($key),+];

        $crate::form::form!(
            /// The table of `expect`: one condition, and optionally `within` or `for`.
            #[derive(Default)]
            ExpectForm {
                $($(#[doc = $help])+ $field: Option<$form>,)+
                $($(#[doc = $other_help])+ $other: Option<$other_form>,)+
            }
        );

        /// The condition of an `expect` step in a scenario.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum Condition {
            $($(#[doc = $help])+ $variant($form),)+
            /// The cluster has this configuration. At least one part is set.
            Configuration {
                /// The voters.
                voters: Option<ReplicaSelection>,
                /// The learners.
                learners: Option<ReplicaSelection>,
                /// The cluster version.
                version: Option<Ranged<Count>>,
            },
        }

        /// The condition of an `expect` step in a plan.
        #[derive(Clone, PartialEq, Eq, Debug)]
        pub enum Expectation {
            $($(#[doc = $help])+ $variant($value),)+
            /// The cluster has these members and this version.
            Configuration(ExpectedConfiguration),
        }

        impl ExpectForm {
            /// Takes the conditions that have one key, and reports their mistakes to `steps`.
            pub(crate) fn take_conditions(
                &mut self,
                steps: &mut $crate::steps::StepConverter<'_>,
                place: &std::ops::Range<usize>,
            ) -> Vec<Condition> {
                let mut found = Vec::new();
                $(if let Some(form) = self.$field.take() {
                    form.check($key, steps, place);
                    found.push(Condition::$variant(form));
                })+
                found
            }
        }

        impl Condition {
            pub(crate) fn draw(
                &self,
                targets: &$crate::plan::faults::Targets<'_>,
                stream: &mut $crate::plan::rng::PlanStream<'_>,
            ) -> Expectation {
                match self {
                    $(Self::$variant(form) => Expectation::$variant(form.draw(targets, stream)),)+
                    Self::Configuration { voters, learners, version } => {
                        Expectation::Configuration(ExpectedConfiguration {
                            voters: voters.as_ref().map(|it| targets.resolve_fixed(it)),
                            learners: learners.as_ref().map(|it| targets.resolve_fixed(it)),
                            version: version.as_ref().map(|it| $crate::plan::faults::draw_version(it, stream)),
                        })
                    }
                }
            }
        }

        impl Expectation {
            /// Returns whether a client could observe the condition.
            pub const fn is_client_visible(&self) -> bool {
                match self {
                    $(Self::$variant(_) => expectations!(@is_visible $scope),)+
                    Self::Configuration(_) => false,
                }
            }

            /// Returns the condition's replica selector, if it has one.
            pub fn selector(&self) -> Option<&ReplicaTarget> {
                match self {
                    $(Self::$variant(value) => <$form>::selector(value),)+
                    Self::Configuration(_) => None,
                }
            }

            /// Describes the condition, as the object of "expected".
            pub fn describe(&self) -> String {
                match self {
                    $(Self::$variant(value) => {
                        let describe: fn(&$value) -> String = $describe;
                        describe(value)
                    })+
                    Self::Configuration(expected) => expected.describe(),
                }
            }

            /// Formats the condition as the keys of an inline table.
            pub(crate) fn to_toml(&self) -> String {
                match self {
                    $(Self::$variant(value) => format!("{} = {}", $key, <$form>::show(value)),)+
                    Self::Configuration(expected) => expected.to_toml(),
                }
            }
        }
    };
    (@is_visible black_box) => { true };
    (@is_visible white_box) => { false };
}

pub(super) use expectations;
