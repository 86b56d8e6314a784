//! The results of an ablation study: which checks and faults an injected bug's detections need.

use std::collections::BTreeMap;

use serde::Serialize;

/// The ablation results for one injected bug.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
pub struct Ablation {
    /// The number of detections that were examined.
    pub detections: u64,
    /// The contribution of each check, including checks that contribute nothing.
    pub checks: BTreeMap<String, AblationCounts>,
    /// The contribution of each kind of fault, or background network fault, that was planned in
    /// at least one detection.
    pub faults: BTreeMap<String, AblationCounts>,
}

/// The contribution of one check or fault to a bug's detections.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
pub struct AblationCounts {
    /// For a check, the detections that it makes as the only enabled check. For a fault, the
    /// detections whose plan contains it.
    pub present: u64,
    /// The detections that disappear when the check or fault is removed.
    pub needed: u64,
}
