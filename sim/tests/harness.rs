//! A program with its own default engine, as `synod new-harness` writes one.

synod_sim::main!(&synod_builtin::abd::Abd);
