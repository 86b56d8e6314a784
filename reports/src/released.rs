
impl crate::coverage::Coverage {
#[doc(hidden)]
#[inline]
pub fn never_met(&self) -> impl Iterator<Item = (&str, &str)> { Self::uncovered_fault_pairs(self) }

}

impl KnownFailure {
#[doc(hidden)]
#[inline]
pub fn is(&self, fingerprint: &str, class: &str, scenario: &str) -> bool { Self::matches(self, fingerprint, class, scenario) }

#[doc(hidden)]
#[inline]
pub fn sentence(&self) -> String { Self::describe(self) }

}

impl TypicalLatency {
#[doc(hidden)]
#[inline]
pub fn typical(&self) -> Option<[f64; 3]> { Self::geometric_means_ms(self) }

}

impl crate::precedes::CorrelationTally {
#[doc(hidden)]
#[inline]
pub fn found(&self) -> Vec<crate::precedes::FailureCorrelations> { Self::correlations(self) }

}

impl crate::record::Costs {
#[doc(hidden)]
#[inline]
pub fn of_an_operation(&self) -> [f64; 3] { Self::per_operation(self) }

}

impl crate::record::Deliveries {
#[doc(hidden)]
#[inline]
pub fn of_initials(roles: &str) -> Self { Self::from_initials(roles) }

}

impl crate::summary::Failure {
#[doc(hidden)]
#[inline]
pub fn is_among(&self, known: &[crate::known::KnownFailure], scenario: &str) -> bool { Self::is_known(self, known, scenario) }

}

impl crate::tally::Tally {
#[doc(hidden)]
#[inline]
pub fn knowing(known: &[crate::known::KnownFailure]) -> Self { Self::with_known_failures(known) }

#[doc(hidden)]
#[inline]
pub fn came_otherwise(&mut self, fingerprint: &str) -> Option<crate::line::ResultLine> { Self::record_replay_mismatch(self, fingerprint) }

}

impl crate::track::TrackEntry {
#[doc(hidden)]
#[inline]
pub fn before<'a>(&self, lines: &'a [Self]) -> Option<&'a Self> { Self::baseline(self, lines) }

}

impl crate::waits::LatencyHistogram {
#[doc(hidden)]
#[inline]
pub fn waits(&self) -> LatencyPercentiles { Self::percentiles(self) }

#[doc(hidden)]
#[inline]
pub fn join(&mut self, other: &Self) { Self::merge(self, other) }

}
