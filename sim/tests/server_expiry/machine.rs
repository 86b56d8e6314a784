//! The store of `synod-kv`, which also serves the operations of the simulator's clients.

use synod_engine::ids::CommandPosition;
use synod_engine::key_value::{Operation, OperationResult};
use synod_engine::membership::ClusterVersion;
use synod_engine::state_machine::StateMachine;
use synod_kv::{Command, Condition, Store};

/// The first byte of an operation for the store. No operation of a simulated client starts with it.
pub const STORE: u8 = 0xff;

#[derive(Clone, Default)]
pub struct Machine(pub Store);

impl StateMachine for Machine {
    fn apply(&mut self, place: CommandPosition, operation: &[u8], result: &mut Vec<u8>) {
        if let [STORE, operation @ ..] = operation {
            return self.0.apply(place, operation, result);
        }
        let set = |key, value| Command::Set {
            key,
            value,
            condition: Condition::Always,
        };
        let command = match Operation::decode(operation).unwrap() {
            Operation::Get { .. } => return self.read(operation, result),
            Operation::Put { key, value } => set(key, value),
            Operation::Append { key, suffix } => Command::Append { key, suffix },
            Operation::Delete { key } => Command::Delete { keys: vec![key] },
            Operation::CompareAndSet { key, expected, new } => match self.0.entries().get(key) {
                found if found == expected => set(key, new),
                found => return OperationResult::Mismatch(found).encode(result),
            },
        };
        let operation = synod_kv::Operation::of(&command);
        self.0.apply(place, operation.as_bytes(), &mut Vec::new());
        OperationResult::Done.encode(result);
    }

    fn read(&self, operation: &[u8], result: &mut Vec<u8>) {
        self.0.entries().read(operation, result);
    }

    fn digest(&self) -> u64 {
        self.0.digest()
    }

    fn save(&self, piece: u64, out: &mut Vec<u8>) -> bool {
        self.0.save(piece, out)
    }

    fn load(bytes: &[u8]) -> Option<Self> {
        Store::load(bytes).map(Self)
    }

    fn raise_version(&mut self, version: ClusterVersion) {
        self.0.raise_version(version);
    }
}
