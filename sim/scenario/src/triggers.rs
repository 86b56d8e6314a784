//! Validates the `boundary` key of crashes and the `when` trigger of any fault.

use std::ops::Range;

use crate::fault::CrashTiming;
use crate::fault_form::WhenForm;
use crate::steps::StepConverter;
use crate::value::Choice;

const TRIGGER_HELP: &str = "write when = { sends = \"accepted\" }, when = { between = [\"write\", \"sync\"], \
                    file = \"log\" }, when = { disk = \"rename\" }, or when = { protocol-step = \"first-ack\" }";

impl StepConverter<'_> {
    /// Checks that a crash has at most one of `boundary` and `when`, and that its trigger is valid.
    pub(super) fn check_crash_point(
        &mut self,
        at: &Choice<CrashTiming>,
        when: Option<&WhenForm>,
        place: &Range<usize>,
    ) {
        if when.is_some() && *at != Choice::default() {
            self.report(
                self.source.find(place.clone(), "when"),
                "a crash cannot have both `when` and `boundary`",
                "conflicting keys",
                "both keys set the point of the crash: remove one",
            );
        }
        self.check_trigger(when, place);
    }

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
                "`when` needs exactly one of `sends`, `between`, `disk` and `protocol-step`",
                "no trigger, or several",
                TRIGGER_HELP,
            );
        }
    }
}
