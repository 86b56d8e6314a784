//! Tests of the provided methods of `Reader`.

use super::*;

#[test]
fn an_out_of_range_kind_is_reported_as_misuse() {
    struct Confused;
    impl Reader for Confused {
        fn kinds(&self) -> &'static [&'static str] {
            &["one", "two"]
        }
        fn kind(&self, bytes: &[u8]) -> Option<usize> {
            bytes.first().map(|first| usize::from(*first))
        }
    }
    assert_eq!(Confused.kind_of(&[1]), Some("two"));
    let panic =
        std::panic::catch_unwind(|| Confused.kind_of(&[2])).expect_err("index 2 is out of range");
    assert_eq!(
        panic
            .downcast_ref::<String>()
            .and_then(|text| text.strip_prefix(MISUSE_PREFIX)),
        Some("`Reader::kind` returned index 2, but there are only 2 message kinds")
    );
}
