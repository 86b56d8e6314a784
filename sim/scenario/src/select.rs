//! Selections of replicas and clients: a role such as `"leader"`, a name such as `"r2"`, a list of
//! names, a count (`1`, `"1..all"`), or a pick of these.

use std::fmt;

use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use synod_adapter::ids::{Client, Node, REPLICAS_MAX};

use crate::key_types::keywords;
use crate::units::{Count, Diagnostic};
use crate::value::{Keyword, Picks, Ranged, suggest};

/// The maximum number of clients.
pub const CLIENTS_MAX: u16 = 64;
/// The value of `all` in a count such as `"1..all"`. A plan caps it at the cluster size.
pub const ALL: i64 = 255;

/// A selection of replicas. Roles such as `Leader` are resolved during the run; random selections
/// are resolved when the plan is drawn.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReplicaSelection {
    /// Every replica.
    All,
    /// One random replica.
    Any,
    /// The most recent leader.
    Leader,
    /// All replicas except the leader that an earlier step selected, or else the current leader.
    Others,
    /// The first running voter after the leader, in order of replica number.
    Follower,
    /// A random minority of the largest size.
    Minority,
    /// A random majority of the smallest size.
    Majority,
    /// The replicas that are healed at the end of the fault phase.
    Core,
    /// The replicas that acknowledged the newest slot accepted by a quorum, excluding its proposer.
    Acknowledgers,
    /// The replicas that did not acknowledge that slot, excluding its proposer.
    Laggards,
    /// The replica that holds the last intact copy of a chosen value.
    LastHolder,
    /// The voters of the newest committed configuration.
    Voters,
    /// The learners of the newest committed configuration.
    Learners,
    /// The machines that are neither voters nor learners of that configuration.
    Spares,
    /// The replica that fired a trigger.
    Triggered,
    /// This many random replicas.
    Count(Ranged<Count>),
    /// The named replicas, sorted and without duplicates.
    Nodes(Vec<Node>),
    /// One of these selections, picked at random.
    Pick(Vec<ReplicaSelection>),
}

impl Keyword for ReplicaSelection {
    const WHAT: &'static str = "a selection of replicas";
    const WORDS: &'static [(&'static str, Self)] = &[
        ("all", Self::All),
        ("any", Self::Any),
        ("leader", Self::Leader),
        ("others", Self::Others),
        ("follower", Self::Follower),
        ("minority", Self::Minority),
        ("majority", Self::Majority),
        ("core", Self::Core),
        ("acknowledgers", Self::Acknowledgers),
        ("laggards", Self::Laggards),
        ("last-holder", Self::LastHolder),
        ("voters", Self::Voters),
        ("learners", Self::Learners),
        ("spares", Self::Spares),
        ("triggered", Self::Triggered),
    ];
}

/// The words that select replicas.
pub const ROLES: &[&str] = keywords!(ReplicaSelection);

/// The words of [`ROLES`] that are allowed on a side of a partition.
pub const PARTITION_ROLES: &[&str] = &[
    "all",
    "leader",
    "others",
    "follower",
    "core",
    "acknowledgers",
    "laggards",
    "last-holder",
    "voters",
    "learners",
    "spares",
    "triggered",
];

fn unknown(text: &str) -> Diagnostic {
    let hint = suggest(text, ROLES.iter().copied());
    let roles: Vec<String> = ROLES.iter().map(|role| format!("\"{role}\"")).collect();
    let help = format!(
        "{hint}write {}, \"r2\", a list of names, or a number such as 2 or \"1..all\"",
        roles.join(", ")
    );
    let title = format!("`{text}` is not a selection of replicas");
    Diagnostic::new(title, "unknown selection", help)
}

/// Parses a replica name such as `r2`.
pub fn node(text: &str) -> Option<Node> {
    let number: u8 = number(text, 'r')?.try_into().ok()?;
    (1..=REPLICAS_MAX)
        .contains(&number)
        .then(|| Node(number - 1))
}

/// Parses a client name such as `c1`.
pub fn client(text: &str) -> Option<Client> {
    let number = number(text, 'c')?;
    (1..=CLIENTS_MAX)
        .contains(&number)
        .then(|| Client(number - 1))
}

fn number(text: &str, letter: char) -> Option<u16> {
    let digits = text.strip_prefix(letter)?;
    if digits.starts_with('0') || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        None
    } else {
        digits.parse().ok()
    }
}

impl ReplicaSelection {
    /// Parses a role, a replica name or a count.
    ///
    /// # Errors
    /// Fails if `text` is none of these.
    pub fn parse(text: &str) -> Result<Self, Diagnostic> {
        if let Some((_, role)) = Self::WORDS.iter().find(|(name, _)| *name == text) {
            return Ok(role.clone());
        }
        if let Some(node) = node(text) {
            return Ok(Self::Nodes(vec![node]));
        }
        if !text.starts_with(|c: char| c.is_ascii_digit()) {
            return Err(unknown(text));
        }
        let count = match text.strip_suffix("..all") {
            Some(low) => Ranged::parse(&format!("{low}..{ALL}")),
            None => Ranged::parse(text),
        };
        count.map(Self::Count)
    }

    /// Parses a list of replica names.
    ///
    /// # Errors
    /// Fails if an entry is not a replica name or is listed twice.
    pub fn names(names: &[String]) -> Result<Self, Diagnostic> {
        let mut nodes = Vec::new();
        for name in names {
            let node = node(name).ok_or_else(|| {
                Diagnostic::new(
                    format!("`{name}` is not the name of a replica"),
                    "a list may contain only names",
                    format!(
                        "replicas are named r1 to r{REPLICAS_MAX}; write a role without \
                         brackets: \"leader\""
                    ),
                )
            })?;
            if nodes.contains(&node) {
                return Err(Diagnostic::new(
                    format!("`{name}` is listed twice"),
                    "duplicate name",
                    "name each replica once",
                ));
            }
            nodes.push(node);
        }
        nodes.sort_unstable();
        Ok(Self::Nodes(nodes))
    }

    /// Returns whether this is `[]`, which is valid only for learners.
    pub const fn is_empty_list(&self) -> bool {
        matches!(self, Self::Nodes(nodes) if nodes.is_empty())
    }

    /// Calls `visit` for this selection and, recursively, for each option of a pick.
    pub fn each(&self, visit: &mut dyn FnMut(&Self)) {
        visit(self);
        if let Self::Pick(options) = self {
            for option in options {
                option.each(visit);
            }
        }
    }
}

impl<'de> Deserialize<'de> for ReplicaSelection {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Reader;

        impl<'de> Visitor<'de> for Reader {
            type Value = ReplicaSelection;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("replicas such as \"leader\", \"r2\", [\"r1\", \"r3\"] or 1")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<ReplicaSelection, E> {
                ReplicaSelection::parse(text).map_err(E::custom)
            }

            fn visit_i64<E: Error>(self, value: i64) -> Result<ReplicaSelection, E> {
                ReplicaSelection::parse(&value.to_string()).map_err(E::custom)
            }

            fn visit_seq<A: SeqAccess<'de>>(self, seq: A) -> Result<ReplicaSelection, A::Error> {
                let names = Vec::<String>::deserialize(SeqAccessDeserializer::new(seq))?;
                ReplicaSelection::names(&names).map_err(A::Error::custom)
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<ReplicaSelection, A::Error> {
                Picks::deserialize(MapAccessDeserializer::new(map))?
                    .into_options()
                    .map(ReplicaSelection::Pick)
            }
        }

        deserializer.deserialize_any(Reader)
    }
}

/// A member of a side of a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SideMember {
    /// A replica or a role.
    Replicas(ReplicaSelection),
    /// A client.
    Client(Client),
}

impl<'de> Deserialize<'de> for SideMember {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        if let Some(client) = client(&text) {
            return Ok(Self::Client(client));
        }
        match ReplicaSelection::parse(&text) {
            Ok(select)
                if matches!(select, ReplicaSelection::Nodes(_))
                    || PARTITION_ROLES.contains(&&*text) =>
            {
                Ok(Self::Replicas(select))
            }
            _ => Err(D::Error::custom(Diagnostic::new(
                format!("`{text}` cannot be a member of a partition side"),
                "invalid member",
                format!(
                    "a side lists replicas (r1, {}) and clients (c1)",
                    PARTITION_ROLES.join(", ")
                ),
            ))),
        }
    }
}

/// A replica by name.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Replica(pub Node);

impl<'de> Deserialize<'de> for Replica {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        node(&name).map(Self).ok_or_else(|| {
            D::Error::custom(Diagnostic::new(
                format!("`{name}` is not the name of a replica"),
                "expected a single name",
                format!("replicas are named r1 to r{REPLICAS_MAX}"),
            ))
        })
    }
}

/// Replicas by name, in the order in which they are written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replicas(pub Vec<Node>);

/// Clients by name, in the order in which they are written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Clients(pub Vec<Client>);

impl<'de> Deserialize<'de> for Replicas {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let help = format!("replicas are named r1 to r{REPLICAS_MAX}");
        names(deserializer, node, "a replica", help).map(Self)
    }
}

impl<'de> Deserialize<'de> for Clients {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let help = format!("clients are named c1 to c{CLIENTS_MAX}");
        names(deserializer, client, "a client", help).map(Self)
    }
}

fn names<'de, T: PartialEq, D: Deserializer<'de>>(
    deserializer: D,
    named: fn(&str) -> Option<T>,
    noun: &str,
    help: String,
) -> Result<Vec<T>, D::Error> {
    let mut found = Vec::new();
    for name in Vec::<String>::deserialize(deserializer)? {
        let Some(id) = named(&name) else {
            let title = format!("`{name}` is not the name of {noun}");
            return Err(D::Error::custom(Diagnostic::new(
                title,
                "unknown name",
                help,
            )));
        };
        if found.contains(&id) {
            let title = format!("`{name}` is listed twice");
            return Err(D::Error::custom(Diagnostic::new(
                title,
                "duplicate name",
                "remove one of them",
            )));
        }
        found.push(id);
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_roles_names_counts_and_lists() {
        assert_eq!(
            ReplicaSelection::parse("leader"),
            Ok(ReplicaSelection::Leader)
        );
        assert_eq!(
            ReplicaSelection::parse("r2"),
            Ok(ReplicaSelection::Nodes(vec![Node(1)]))
        );
        assert_eq!(
            ReplicaSelection::parse("2"),
            Ok(ReplicaSelection::Count(Ranged::fixed(2)))
        );
        assert_eq!(
            ReplicaSelection::parse("1..all"),
            Ok(ReplicaSelection::Count(Ranged::between(1, ALL)))
        );
        assert_eq!(
            ReplicaSelection::names(&["r3".into(), "r1".into()]),
            Ok(ReplicaSelection::Nodes(vec![Node(0), Node(2)]))
        );
    }

    #[test]
    fn rejects_invalid_selections() {
        assert!(
            ReplicaSelection::parse("leadr")
                .unwrap_err()
                .help
                .starts_with("did you mean `leader`?")
        );
        for text in ["r0", "r10", "r01", "R1", "", "r1..r3", "3..1"] {
            assert!(ReplicaSelection::parse(text).is_err(), "{text}");
        }
        assert!(ReplicaSelection::names(&["leader".into()]).is_err());
        assert!(ReplicaSelection::names(&["r1".into(), "r1".into()]).is_err());
    }
}
