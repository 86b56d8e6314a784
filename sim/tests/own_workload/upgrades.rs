//! The bank of the released template, and a next release that doubles each deposit.

#[path = "../released/0.1.2/state-machine/lib.rs"]
mod previous;

use std::ops::RangeInclusive;

use synod_cli::testing::passes;
use synod_sim::workload::{
    CommandPosition, MachineVersion, OperationSource, PreviousRelease, StateMachine, Workload,
};

use super::{failure_with, run_script, settings_for};

const NAMES: [&str; 5] = [
    "next",
    "next-unversioned",
    "next-new-format",
    "next-unsaved",
    "next-too-new",
];
const CORRECT: usize = 0;
const UNVERSIONED: usize = 1;
const NEW_FORMAT: usize = 2;
const UNSAVED: usize = 3;
const TOO_NEW: usize = 4;

#[derive(Clone, Default)]
struct NextBank<const CASE: usize> {
    bank: previous::Bank,
    doubles: bool,
}

impl<const CASE: usize> StateMachine for NextBank<CASE> {
    fn apply(&mut self, place: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        if (self.doubles || CASE == UNVERSIONED) && operation.starts_with(b"deposit") {
            self.bank.apply(place, operation, &mut Vec::new());
        }
        self.bank.apply(place, operation, result);
    }

    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        match operation {
            b"release" => result.push(b'2'),
            _ => self.bank.read(operation, result),
        }
    }

    fn digest(&self) -> u64 {
        self.bank.digest()
    }

    fn save(&self, piece: u64, out: &mut Vec<u8>) -> bool {
        match (self.doubles, CASE) {
            (false, NEW_FORMAT) => out.push(1),
            (false, _) | (_, UNSAVED) => {}
            (true, _) => out.push(2),
        }
        self.bank.save(piece, out)
    }

    fn load(bytes: &[u8]) -> Option<Self> {
        let (version, rest) = bytes.split_at(usize::from(*bytes.first()? <= 2));
        Some(Self {
            bank: previous::Bank::load(rest)?,
            doubles: version == [2],
        })
    }

    fn machine_versions(&self) -> RangeInclusive<MachineVersion> {
        MachineVersion(1 + u16::from(CASE == TOO_NEW))
            ..=MachineVersion(1 + u16::from(CASE != UNVERSIONED))
    }

    fn raise_machine_version(&mut self, version: MachineVersion) {
        assert_eq!(
            (std::mem::replace(&mut self.doubles, true), version.0),
            (false, 2)
        );
    }
}

struct Upgrade<const CASE: usize>;

impl<const CASE: usize> Workload for Upgrade<CASE> {
    type Machine = NextBank<CASE>;
    const NAME: &str = NAMES[CASE];

    fn machine(&self) -> Self::Machine {
        NextBank::default()
    }

    fn previous_release(&self) -> Option<PreviousRelease> {
        Some(PreviousRelease::new(previous::Bank::default()))
    }

    fn next_write(&self, source: &mut OperationSource<'_>) -> Vec<u8> {
        source
            .pick(&["open ann", "deposit ann 5", "deposit ann 7", "close ann"])
            .as_bytes()
            .to_vec()
    }

    /// Only the next release knows one of these.
    fn next_read(&self, source: &mut OperationSource<'_>) -> Vec<u8> {
        source.pick(&["accounts", "release"]).as_bytes().to_vec()
    }

    fn audit_reads(&self) -> Vec<Vec<u8>> {
        vec![b"accounts".to_vec()]
    }

    fn soak_writes(&self) -> u32 {
        500
    }
}

#[test]
fn a_versioned_rule_passes_upgrades_and_rollbacks() {
    passes(
        ".",
        "upgrade/machine-version",
        0..20,
        settings_for(Upgrade::<CORRECT>),
    );
}

#[test]
fn the_rule_changes_only_once_every_replica_is_upgraded() {
    let invoke = |op: &str, value: &str, result: &str| {
        format!(
            "invoke = {{ client = 'c1', op = '{op}', value = '{value}', expect = {{ value = '{result}' }} }}"
        )
    };
    let deposit = |balance| invoke("write", "deposit ann 5", balance);
    let steps = [
        "[cluster]\nversion = 3\nraise-version = true",
        &invoke("write", "open ann", "opened"),
        &invoke("read", "release", "refused"),
        "upgrade = ['r1', 'r2']",
        &deposit("balance 5"),
        "after = '300ms'\ncampaign = 'r1'",
        "raise-version = 4",
        "expect = { version = 3, for = '2s' }",
        &deposit("balance 10"),
        "upgrade = 'r3'",
        "expect = { version = 4 }",
        "kill = 'all'\nhold = '100ms'",
        &deposit("balance 20"),
        &invoke("read", "release", "2"),
    ];
    assert_eq!(
        run_script(
            settings_for(Upgrade::<CORRECT>),
            &steps.join("\n[[step]]\n")
        ),
        None
    );
}

#[test]
fn a_removed_replica_with_the_previous_release_may_halt_at_the_raise() {
    // With this seed, r1 catches up after its removal.
    let steps = [
        "[repro]\nscenario = 'script'\nseed = 42\n\
         [cluster]\nreplicas = 2\nvoters = ['r1']\nversion = 3\n[heal]\nat = '10s'",
        "at = '50ms'\nreconfigure = { voters = ['r2'] }",
        "at = '150ms'\nraise-version = 4",
        "at = '7s'\nreboot = { replicas = 'all', keep = 'nothing' }",
        "expect = { halted = 'r1', within = '2s' }",
    ];
    let settings = settings_for(Upgrade::<CORRECT>);
    assert_eq!(run_script(settings, &steps.join("\n[[step]]\n")), None);
}

#[test]
fn each_mistake_of_an_upgrade_is_named() {
    for (settings, words) in [
        (
            settings_for(Upgrade::<UNVERSIONED>),
            "changed a rule without a new machine version",
        ),
        (
            settings_for(Upgrade::<NEW_FORMAT>),
            "after a rollback from a snapshot",
        ),
        (
            settings_for(Upgrade::<UNSAVED>),
            "`raise to machine version 2`",
        ),
        (settings_for(Upgrade::<TOO_NEW>), "2..=2 cannot follow"),
    ] {
        let output = failure_with(settings, 1);
        assert!(output.contains(words), "{words}: {output}");
    }
}
