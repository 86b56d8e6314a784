//! A program with an engine of its own, as `synod new-harness` writes one.

use synod_adapter::process::{ClientCodec, Process, Setup, Subject};
use synod_adapter::{FileName, Node};
use synod_builtin::abd::Abd;

struct Own;

impl Subject for Own {
    fn name(&self) -> &'static str {
        "own"
    }

    fn format(&self, setup: &Setup, node: Node) -> Vec<(FileName, Vec<u8>)> {
        Abd.format(setup, node)
    }

    fn make(&self, setup: &Setup, node: Node) -> Box<dyn Process> {
        Abd.make(setup, node)
    }

    fn dialect(&self) -> &'static dyn ClientCodec {
        Abd.dialect()
    }
}

synod_sim::main!(&Own);
