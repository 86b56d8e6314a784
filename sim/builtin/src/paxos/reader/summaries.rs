//! Compares the fields in which a log describes itself with the log's durable content.
//!
//! Recovery relies on these fields only after a crash or corruption, so a false one would otherwise
//! stay unnoticed in most runs.

use super::sectors::u64_at;

const CHOSEN_BELOW_RECORD: u8 = 3;
/// The length of a `ChosenBelow` record that has an `end`: tag, slot and end.
const CHOSEN_BELOW_BYTES: usize = 17;

/// The true values of one log's summary fields.
#[derive(Clone, Default, Debug)]
pub(super) struct Summaries {
    /// The highest group that has been durable.
    highest_group: u64,
    /// The number of the latest group, and one past the highest slot in it. A boot may discard it.
    latest: (u64, u64),
    /// One past the highest slot in the groups before `latest`, since the last snapshot.
    earlier_end: u64,
    /// Whether the newest segment header belongs to a repair.
    is_provisional: bool,
    pub contradiction: Option<String>,
}

impl Summaries {
    /// Checks the `synced` field of `place`, which must not exceed the durable groups.
    pub(super) fn check_watermark(&mut self, synced: u64, place: &str) {
        if synced > self.highest_group {
            self.contradiction = Some(format!(
                "{place} that calls log group {synced} synced, but the highest durable group is {}",
                self.highest_group
            ));
        }
    }

    /// Checks a segment's header. A repair starts a new log, and a boot may return to the old one.
    pub(super) fn on_header(&mut self, synced: u64, is_provisional: bool) {
        if is_provisional || self.is_provisional {
            (self.latest, self.earlier_end) = ((0, 0), 0);
        }
        self.is_provisional = is_provisional;
        if is_provisional {
            self.highest_group = self.highest_group.max(synced);
        }
        self.check_watermark(synced, "a segment header");
    }

    /// Forgets the slots so far, because a new snapshot may let recovery skip their records.
    pub(super) const fn on_snapshot(&mut self) {
        (self.latest.1, self.earlier_end) = (0, 0);
    }

    /// Checks the `records` of a durable group. No accept or learned value before a `ChosenBelow`
    /// record may have a slot at or above its `end`.
    pub(super) fn on_group<'a>(&mut self, group: u64, records: impl Iterator<Item = &'a [u8]>) {
        self.highest_group = self.highest_group.max(group);
        if group < self.latest.0 {
            return;
        }
        if group > self.latest.0 {
            self.earlier_end = self.earlier_end.max(self.latest.1);
        }
        self.latest = (group, 0);
        for record in records.filter(|record| record.len() >= 9) {
            let true_end = self.earlier_end.max(self.latest.1);
            if record[0] < CHOSEN_BELOW_RECORD {
                self.latest.1 = self.latest.1.max(u64_at(record, 1).saturating_add(1));
            } else if record[0] == CHOSEN_BELOW_RECORD
                && record.len() == CHOSEN_BELOW_BYTES
                && u64_at(record, 9) < true_end
            {
                self.contradiction = Some(format!(
                    "a commit record that puts all earlier records below slot {}, but one is for slot {}",
                    u64_at(record, 9),
                    true_end - 1
                ));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn learned(slot: u64) -> Vec<u8> {
        [&[2][..], &slot.to_le_bytes()].concat()
    }

    fn commit(end: u64) -> Vec<u8> {
        [&[3][..], &[0; 8], &end.to_le_bytes()].concat()
    }

    fn after(groups: &[(u64, Vec<u8>)]) -> Summaries {
        let mut summaries = Summaries::default();
        for (group, record) in groups {
            summaries.on_group(*group, std::iter::once(&record[..]));
        }
        summaries
    }

    #[test]
    fn end_must_be_above_every_earlier_slot_that_a_boot_has_kept() {
        let is_false = |groups: &[(u64, Vec<u8>)]| after(groups).contradiction.is_some();
        assert!(!is_false(&[(1, learned(7)), (2, commit(8))]));
        assert!(is_false(&[
            (1, learned(7)),
            (2, learned(3)),
            (3, commit(7))
        ]));
        assert!(!is_false(&[(1, learned(7)), (1, commit(0))]));
    }

    #[test]
    fn watermark_must_be_durable_unless_a_repair_starts_a_new_log() {
        let is_false = |synced, is_provisional| {
            let mut summaries = after(&[(1, learned(0)), (2, learned(1))]);
            summaries.on_header(synced, is_provisional);
            summaries.contradiction.is_some()
        };
        assert!(!is_false(2, false));
        assert!(is_false(3, false));
        assert!(!is_false(1 << 32, true));
    }
}
