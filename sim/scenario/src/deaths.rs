//! What a scenario says of where a process dies: in how many recoveries, or at which moment of what
//! it does. The network can be cut at such a moment as well.

use std::ops::Range;

use crate::fault::Boundary;
use crate::fault_form::WhenForm;
use crate::steps::Cast;
use crate::value::Choice;

const WHEN: &str = "write when = { sends = \"accepted\" }, when = { between = [\"write\", \"sync\"], \
                    file = \"log\" }, when = { disk = \"rename\" }, or when = { moment = \"first-ack\" }";

impl Cast<'_> {
    /// Whether what is said of a death fits together.
    pub(super) fn death(
        &mut self,
        at: &Choice<Boundary>,
        when: Option<&WhenForm>,
        place: &Range<usize>,
    ) {
        if when.is_some() && *at != Choice::default() {
            self.wrong(
                self.source.find(place.clone(), "when"),
                "a `when` and a `boundary`",
                "which of them?",
                "a process dies at one of them: leave the other out",
            );
        }
        self.moment(when, place);
    }

    /// Whether what is said of a moment is one.
    pub(super) fn moment(&mut self, when: Option<&WhenForm>, place: &Range<usize>) {
        let Some(when) = when else { return };
        let place = self.source.find(place.clone(), "when");
        let said = [
            when.sends.is_some(),
            when.between.is_some(),
            when.disk.is_some(),
            when.moment.is_some(),
        ];
        if said.into_iter().filter(|said| *said).count() != 1 {
            self.wrong(
                place.clone(),
                "a moment is of a message or of a file, or has a name",
                "none, or several",
                WHEN,
            );
        }
    }
}
