//! The `needs` key of a server file: the replicas without which a cluster does not serve.

use serde::Deserialize;
use synod_adapter::Node;
use synod_adapter::assumptions::majorities;
use synod_adapter::ids::REPLICAS_MAX;

/// `majority`, `all`, or the name of a replica, such as `r1`.
#[derive(Deserialize, Clone, Copy, PartialEq, Eq)]
#[serde(try_from = "String")]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(with = "String"))]
pub(crate) enum Need {
    Majority,
    All,
    Replica(Node),
}

impl TryFrom<String> for Need {
    type Error = String;

    fn try_from(word: String) -> Result<Self, String> {
        let named = (0..REPLICAS_MAX)
            .map(Node)
            .find(|it| it.to_string() == word);
        match word.as_str() {
            "majority" => Ok(Self::Majority),
            "all" => Ok(Self::All),
            _ => named.map(Self::Replica).ok_or_else(|| {
                format!("`{word}` is not \"majority\", \"all\" or a replica such as \"r1\"")
            }),
        }
    }
}

/// Returns the smallest sets of a cluster's `replicas` that meet all `needs`.
pub(crate) fn quorums(needs: &[Need], replicas: u8) -> Vec<Vec<Node>> {
    let is_needed =
        |node: &Node| needs.contains(&Need::All) || needs.contains(&Need::Replica(*node));
    let needed = Vec::from_iter((0..replicas).map(Node).filter(is_needed));
    let mut quorums = majorities(replicas);
    quorums.retain(|it| {
        needs.contains(&Need::Majority) && needed.iter().all(|node| it.contains(node))
    });
    if quorums.is_empty() {
        vec![needed]
    } else {
        quorums
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quorum_meets_every_need() {
        let of = |words: &[&str], replicas| {
            let needs = words
                .iter()
                .map(|it| Need::try_from(it.to_string()).unwrap());
            let quorums = quorums(&Vec::from_iter(needs), replicas);
            Vec::from_iter(
                quorums
                    .iter()
                    .map(|it| String::from_iter(it.iter().map(Node::to_string))),
            )
        };
        assert_eq!(of(&["majority"], 3), ["r1r2", "r1r3", "r2r3"]);
        assert_eq!(of(&["majority", "r1"], 3), ["r1r2", "r1r3"]);
        assert_eq!(of(&["majority", "r1", "r2", "r3"], 3), ["r1r2r3"]);
        assert_eq!(of(&["r2"], 3), ["r2"]);
        assert_eq!(of(&["all", "majority"], 3), ["r1r2r3"]);
    }
}
