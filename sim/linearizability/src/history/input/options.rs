//! Settings for reading a history.

use crate::history::data_type::BuiltinModel;
use crate::history::input::convention::{ConventionOverrides, Nil};
use crate::history::input::format::Format;
use crate::isolation::Workload;

/// Where the time of an event in a JSON or EDN map comes from.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub enum TimeField {
    /// The field `time` if the events have it, else the order of the lines.
    #[default]
    Default,
    /// The field of this name, which the events must have.
    Named(String),
    /// The order of the lines.
    LineOrder,
}

/// The settings of a [`HistoryReader`](super::HistoryReader).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ReadOptions {
    /// The data type that the operations are on.
    pub data_type: BuiltinModel,
    /// The file format.
    pub format: Format,
    /// Overrides of the default conventions.
    pub wanted: ConventionOverrides,
    /// Where times come from.
    pub time_field: TimeField,
    /// With [`BuiltinModel::MultiRegister`], reads the transactions of this workload into
    /// [`LoadedHistory::transactions`](super::LoadedHistory::transactions).
    pub workload: Option<Workload>,
    /// Whether the operations of a queue are only counted, so that their order and pairing do not matter.
    pub(crate) only_counts: bool,
}

impl ReadOptions {
    /// The defaults for a history of `data_type`.
    #[must_use]
    pub fn new(data_type: BuiltinModel) -> Self {
        Self {
            data_type,
            format: Format::Auto,
            wanted: ConventionOverrides::default(),
            time_field: TimeField::Default,
            workload: None,
            only_counts: false,
        }
    }

    /// Reads what Jepsen's `total-queue` reads. An enqueue without an invocation has the call `NEVER`.
    #[doc(hidden)]
    #[must_use]
    pub fn for_total_queue(mut self) -> Self {
        self.data_type = BuiltinModel::Queue;
        self.wanted.nil = Some(Nil::Absent);
        self.time_field = TimeField::LineOrder;
        self.only_counts = true;
        self
    }
}
