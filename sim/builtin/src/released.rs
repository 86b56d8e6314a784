//! This crate's items under the paths that they had in `synod_sim` 0.1.0.
//!
//! Released programs use these paths, so an entry is never removed. A renamed item is listed with
//! `as`.

pub mod subject {
    pub mod abd {
        pub use crate::abd::Abd;
    }
    pub mod primary_copy {
        pub use crate::primary_copy::PrimaryCopy;
    }
    pub mod synod {
        pub use crate::paxos::Synod;
        pub mod bug_cards {
            pub use crate::paxos::bug_info::all;
        }
        pub mod dialect {
            pub use crate::paxos::client_codec::KeyValueCodec as KeyValueDialect;
        }
        pub mod reader {
            pub use crate::paxos::reader::SynodReader;
            pub mod media {
                pub use crate::paxos::reader::media::SynodStorageReader as Media;
            }
        }
    }
}
