//! The one import rule that crate boundaries do not enforce: engine roles are independent.

use super::source::{Source, is_ident, is_punct};

const ROLES: &str = "engine/src/roles/";

/// Reports each path through `roles::` in the file of a role.
pub fn check(source: &Source) -> Vec<String> {
    if !source.path.starts_with(ROLES) {
        return Vec::new();
    }
    let is_colon = |token| is_punct(token, ':');
    let paths = source.tokens.windows(3);
    paths
        .filter(|path| is_ident(&path[0], "roles") && path[1..].iter().all(is_colon))
        .map(|path| {
            let location = source.locate(&path[0]);
            format!("{location}: a role must not import another role; only the replica joins them")
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_role_must_not_import_another_role() {
        let count = |path, text| check(&Source::parse(path, text).unwrap()).len();
        let import = "use crate::{ids, roles::acceptor::Acceptor};";
        assert_eq!(count("engine/src/roles/a.rs", import), 1);
        assert_eq!(count("engine/src/replica/a.rs", import), 0);
        let link = "/// See [`crate::roles::acceptor`].\nstruct A;";
        assert_eq!(count("engine/src/roles/a.rs", link), 0);
    }
}
