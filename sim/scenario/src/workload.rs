//! Limits and validation of the `[workload]` section.

use toml::Spanned;

use crate::form::{FileForm, WorkloadForm};
use crate::plan::OperationMix;
use crate::problem::Problem;
use crate::units::Count;
use crate::value::Ranged;

/// The maximum number of operations in a run.
pub const OPERATIONS_MAX: i64 = 10_000_000;
/// The maximum size of a value in bytes: a quarter of the largest batch.
pub const VALUE_MAX: i64 = 4 << 10;

/// Returns the possible numbers of clients.
pub fn clients(workload: &WorkloadForm) -> Ranged<Count> {
    let clients = workload.clients.as_ref();
    clients.map_or(Ranged::fixed(4), |clients| clients.get_ref().clone())
}

/// Appends the errors of the `[workload]` section, if the file has one.
pub fn check(file: &FileForm, problems: &mut Vec<Problem>) {
    let Some(workload) = file.workload.as_ref().map(Spanned::get_ref) else {
        return;
    };
    let least = clients(workload).min();
    if let Some(idle) = &workload.idle
        && let Some(client) = idle
            .get_ref()
            .0
            .iter()
            .find(|client| i64::from(client.0) >= least)
    {
        problems.push(Problem::at(
            idle.span(),
            format!("there is no client `{client}`"),
            "unknown client",
            format!("the workload has c1 to c{least}"),
        ));
    }
    if let Some(mix) = &workload.mix
        && *mix.get_ref() == OperationMix::default()
    {
        problems.push(Problem::at(
            mix.span(),
            "`mix` has no operations",
            "every weight is 0",
            "write mix = { get = 4, put = 3, append = 2, cas = 1 }",
        ));
    }
    if let (Some(rate), Some(_)) = (&workload.rate, &workload.think) {
        problems.push(Problem::at(
            rate.span(),
            "a workload cannot have both `rate` and `think`",
            "conflicts with `think`",
            "use `rate` for the total request rate of an open loop, or `think` for each client's \
             pause between requests",
        ));
    }
}
