//! The description of a cluster that all of its nodes and operators share.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::fmt::{self, Debug, Formatter};
use std::io::Write;
use std::path::Path;

use ring::hmac;
use serde::de::{DeserializeOwned, IntoDeserializer};
use serde::{Deserialize, Serialize};
use synod_engine::ids::{ClusterId, NodeId};
use synod_engine::membership::MAX_NODES;
use toml::de::DeTable;

use crate::directory::{Directory, write_new_file};
use crate::error::HostError;
use crate::names::{Address, ClusterName, NodeName, ParseError};
use crate::random::random;

/// The version of cluster files and manifests.
const FORMAT: u32 = 1;
/// The shortest cluster secret, in bytes.
const MIN_SECRET_BYTES: usize = 16;

/// A cluster secret or a password. Handshakes prove it without sending it.
#[derive(Clone, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Secret(String);

impl Secret {
    /// Wraps the text of a secret.
    #[must_use]
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    pub(crate) fn generate() -> Self {
        Self(hex::encode(random::<32>()))
    }

    /// Whether `guess` is the secret. The time that this takes does not depend on how close it is.
    #[must_use]
    pub fn matches(&self, guess: &[u8]) -> bool {
        let tag = |key: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, b"password"), key);
        subtle::ConstantTimeEq::ct_eq(tag(self.0.as_bytes()).as_ref(), tag(guess).as_ref()).into()
    }

    /// Derives a key. Keys for different purposes are independent.
    pub(crate) fn key(&self, purpose: &str) -> hmac::Key {
        let root = hmac::Key::new(hmac::HMAC_SHA256, self.0.as_bytes());
        hmac::Key::new(
            hmac::HMAC_SHA256,
            hmac::sign(&root, purpose.as_bytes()).as_ref(),
        )
    }
}

impl Debug for Secret {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

/// A cluster's id, secret and first members. Create it once, and give a copy to each node.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Cluster {
    /// The id. Nodes refuse the files and connections of other clusters.
    pub id: ClusterName,
    /// Peers and operators must know it. Clients do not need it.
    pub secret: Secret,
    /// The secret that will replace `secret`. See [`RotationStep`](crate::RotationStep).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) next_secret: Option<Secret>,
    /// The secret that `secret` has replaced, while nodes still accept it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) previous_secret: Option<Secret>,
    /// The number of client sessions that the cluster keeps. It can never change. Default 4,096.
    pub sessions: u32,
    /// The addresses of the founders, from r1 on. Their number can never change, even if the
    /// members do.
    pub founders: Vec<Address>,
}

impl Cluster {
    /// Describes a new cluster with a random id and secret.
    ///
    /// # Errors
    /// If an address is invalid or repeated, or there are not 1 to 63 of them.
    pub fn generate(founders: impl IntoIterator<Item = impl ToString>) -> Result<Self, HostError> {
        let founders = founders
            .into_iter()
            .map(|address| address.to_string().parse());
        let founders = founders.collect::<Result<_, ParseError>>();
        let cluster = Self {
            id: ClusterName(ClusterId(u64::from_le_bytes(random()))),
            secret: Secret::generate(),
            next_secret: None,
            previous_secret: None,
            sessions: 4096,
            founders: founders.map_err(|error| HostError::Settings(error.to_string()))?,
        };
        cluster.validate().map_err(HostError::settings)?;
        Ok(cluster)
    }

    /// Reads a file that [`save`](Self::save) wrote.
    ///
    /// # Errors
    /// If the file is unreadable or invalid.
    pub fn load(path: &Path) -> Result<Self, HostError> {
        let text = crate::small_file::read_text(path)?;
        let cluster: Self = parse_toml(path, &text)?;
        cluster
            .validate()
            .map_err(|reason| HostError::invalid(path, reason))?;
        Ok(cluster)
    }

    /// Writes a new TOML file that only its owner can read.
    ///
    /// # Errors
    /// If the file exists or cannot be written.
    pub fn save(&self, path: &Path) -> Result<(), HostError> {
        let text = to_toml(path, self)?;
        write_new_file(path, |file| {
            file.write_all(text.as_bytes())
                .map_err(HostError::file("write", path))
        })
    }

    /// Returns the names of the founders.
    pub fn founder_names(&self) -> impl Iterator<Item = NodeName> + use<> {
        (0..MAX_NODES)
            .take(self.founders.len())
            .map(|node| NodeName(NodeId(node)))
    }

    pub(crate) fn founder_addresses(&self) -> BTreeMap<NodeName, Address> {
        self.founder_names()
            .zip(self.founders.iter().cloned())
            .collect()
    }

    pub(crate) fn validate(&self) -> Result<(), ClusterError> {
        let founders = &self.founders;
        if !(1..=usize::from(MAX_NODES)).contains(&founders.len()) {
            return Err(ClusterError::FounderCount);
        }
        if let Some(index) = (0..founders.len()).find(|at| founders[..*at].contains(&founders[*at]))
        {
            return Err(ClusterError::SharedAddress(founders[index].clone()));
        }
        founders.iter().try_for_each(Address::check_reachable)?;
        if self.next_secret.is_some() && self.previous_secret.is_some() {
            return Err(ClusterError::ThreeSecrets);
        }
        let mut secrets = self.other_secret().into_iter().chain([&self.secret]);
        if secrets.any(|secret| secret.0.len() < MIN_SECRET_BYTES) {
            return Err(ClusterError::ShortSecret);
        }
        if !(1..=1 << 24).contains(&self.sessions) {
            return Err(ClusterError::SessionCount);
        }
        Ok(())
    }
}

/// The reason why a cluster's description is invalid.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ClusterError {
    #[error("a cluster needs 1 to {MAX_NODES} founders")]
    FounderCount,
    #[error("two founders have the address {0}")]
    SharedAddress(Address),
    #[error("peers cannot connect to {0}; give a specific host and port")]
    Unreachable(Address),
    #[error("the secret needs at least {MIN_SECRET_BYTES} characters")]
    ShortSecret,
    #[error("it cannot have both a `next_secret` and a `previous_secret`")]
    ThreeSecrets,
    #[error("`sessions` must be 1 to 16,777,216")]
    SessionCount,
}

/// Parses a TOML file with a `format` key. Errors never quote the file, which has a secret.
pub(crate) fn parse_toml<T: DeserializeOwned>(path: &Path, text: &str) -> Result<T, HostError> {
    let invalid = |error: toml::de::Error| HostError::invalid(path, describe(&error, text));
    let mut table = DeTable::parse(text).map_err(invalid)?;
    let format = table
        .get_mut()
        .remove("format")
        .map(|value| i64::deserialize(value.into_deserializer()));
    match format.transpose().map_err(invalid)? {
        Some(format) if format == i64::from(FORMAT) => {
            T::deserialize(table.into_deserializer()).map_err(invalid)
        }
        Some(format) => Err(HostError::invalid(
            path,
            format!("it has format {format}, and this build reads format {FORMAT}"),
        )),
        None => Err(HostError::invalid(
            path,
            format!("it has no `format` key; its first key must be `format = {FORMAT}`"),
        )),
    }
}

/// Describes an error in `text`, with its line and the name that was probably meant.
fn describe(error: &toml::de::Error, text: &str) -> String {
    let before = error.span().and_then(|span| text.get(..span.start));
    let line = before.unwrap_or_default().matches('\n').count() + 1;
    let message = error.message();
    // Serde quotes the unknown name first, and then the valid ones.
    let mut names = message.split('`').skip(1).step_by(2);
    let unknown = names.next().filter(|_| message.starts_with("unknown "));
    let nearest = unknown.and_then(|unknown| {
        names
            .map(|name| (strsim::damerau_levenshtein(unknown, name), name))
            .min()
    });
    match nearest {
        Some((..=2, name)) => format!("line {line}: {message}; did you mean `{name}`?"),
        _ => format!("line {line}: {message}"),
    }
}

/// Returns the content of a file that [`parse_toml`] reads. `path` is for errors.
pub(crate) fn to_toml(path: &Path, value: &impl Serialize) -> Result<String, HostError> {
    let body = toml::to_string(value).map_err(|error| HostError::invalid(path, error))?;
    Ok(format!(
        "# This file holds the cluster's secret.\nformat = {FORMAT}\n{body}"
    ))
}

/// Replaces the values in a TOML file, and keeps its lines of comments.
pub(crate) fn replace_toml(
    dir: &Directory,
    name: &OsStr,
    value: &impl Serialize,
) -> Result<(), HostError> {
    let path = dir.path().join(name);
    let new = to_toml(&path, value)?;
    let with_comments = |old: &str| {
        let is_lost = |line: &&str| line.starts_with('#') && !new.lines().any(|it| it == *line);
        old.lines()
            .filter(is_lost)
            .fold(new.clone(), |text, line| text + line + "\n")
    };
    dir.rewrite(name, with_comments)
        .map_err(HostError::file("write", &path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typing_slip_is_explained_with_its_line_and_without_the_secret() {
        for (text, start, end) in [
            (
                "format = 1\n\nsecert = 'hush'",
                "line 3: unknown field",
                "did you mean `secret`?",
            ),
            ("format = 1\nsecret = hush", "line 2: ", ""),
            (
                "format = 1\nsecret = 'hush'\nsessions = 'many'",
                "line 3: invalid type",
                "",
            ),
            ("\nformat = '1'", "line 2: invalid type", ""),
            ("fromat = 1", "no `format` key", "`format = 1`"),
        ] {
            let error = parse_toml::<Cluster>(Path::new("c.toml"), text)
                .unwrap_err()
                .to_string();
            assert!(error.contains(start) && error.ends_with(end), "{error}");
            assert!(!error.contains("hush"), "{error}");
        }
    }
}
