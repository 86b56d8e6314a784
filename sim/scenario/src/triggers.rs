//! Validates the `when` trigger of any fault.

use std::ops::Range;

use crate::fault_form::WhenForm;
use crate::steps::StepConverter;

const TRIGGER_HELP: &str = "write when = { sends = \"accepted\" }, when = { between = [\"write\", \"sync\"], \
                    file = \"log\" }, when = { disk = \"rename\" }, or when = { protocol-step = \"first-ack\" }";

impl StepConverter<'_> {
    /// Checks that a trigger has exactly one condition.
    pub(super) fn check_trigger(&mut self, when: Option<&WhenForm>, place: &Range<usize>) {
        let Some(when) = when else { return };
        let place = self.source.find(place.clone(), "when");
        let conditions = [
            when.sends.is_some(),
            when.between.is_some(),
            when.disk.is_some(),
            when.moment.is_some(),
        ];
        if conditions.into_iter().filter(|is_set| *is_set).count() != 1 {
            self.report(
                place.clone(),
                "`when` needs exactly one of `sends`, `between`, `disk`, `protocol-step`, `logs`, `rare` and `sometimes`",
                "no trigger, or several",
                TRIGGER_HELP,
            );
        }
    }
}
