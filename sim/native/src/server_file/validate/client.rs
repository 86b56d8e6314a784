//! Checks the `[client]` table of a server file.

use super::Validator;
use crate::server_file::{LockRules, OperationName, OperationRules, Template, WireProtocol, words};

impl Validator<'_> {
    fn check_lock(&mut self, lock: &LockRules) {
        for (name, rules, required) in [
            ("acquire", Some(&lock.acquire), &["key", "ttl-ms"]),
            ("renew", lock.renew.as_ref(), &["key", "ttl-ms"]),
            ("release", lock.release.as_ref(), &["key", "value"]),
        ] {
            if let Some(rules) = rules {
                self.check_requests(name, rules, &["key", "value", "ttl-ms"], required);
                self.check_replies(name, rules);
            }
        }
    }

    pub(super) fn check_client(&mut self) {
        let client = &self.file.client;
        let (uses_lines, has_program) = (
            client.protocol.uses_lines(),
            *client.protocol == WireProtocol::Lines,
        );
        self.check_presence(
            "port",
            client.port.is_some(),
            *client.protocol != WireProtocol::Maelstrom,
            !uses_lines,
        );
        for (key, is_set, applies) in [
            ("command", client.command.is_some(), has_program),
            ("model", client.model.is_some(), has_program),
            ("operations", client.operations.is_some(), uses_lines),
            ("lock", client.lock.is_some(), !uses_lines),
            ("retry", client.retry.is_some(), !uses_lines),
            ("unknown", client.unknown.is_some(), !uses_lines),
            (
                "headers",
                !client.headers.is_empty(),
                *client.protocol == WireProtocol::Http,
            ),
        ] {
            self.check_presence(key, is_set, applies, false);
        }
        if let Some(names) = &client.operations {
            let has_basics =
                names.contains(&OperationName::Get) && names.contains(&OperationName::Put);
            self.require(
                has_basics,
                names.place(),
                "`get` and `put` are required",
                "add them",
            );
        }
        client.lock.iter().for_each(|it| self.check_lock(it));
        let arguments = ["key", "value", "expected"];
        for (name, rules, count) in [
            ("get", client.get.as_ref(), 1),
            ("local-get", client.local_get.as_ref(), 1),
            ("put", client.put.as_ref(), 2),
            ("append", client.append.as_ref(), 2),
            ("cas", client.cas.as_ref(), 3),
            ("create", client.create.as_ref(), 2),
            ("delete", client.delete.as_ref(), 1),
        ] {
            self.check_presence(
                name,
                rules.is_some(),
                !uses_lines,
                matches!(name, "get" | "put"),
            );
            if let Some(rules) = rules {
                self.check_requests(name, rules, &arguments[..count], &arguments[..count]);
                self.check_replies(name, rules);
            }
        }
    }

    /// Checks a key of `[client]` that `applies` to the protocol or not, and that may be required where it does.
    fn check_presence(&mut self, key: &str, is_set: bool, applies: bool, is_required: bool) {
        let place = self.file.client.protocol.place();
        if applies {
            self.require(
                is_set || !is_required,
                place,
                &format!("this protocol needs `client.{key}`"),
                "add that key",
            );
        } else {
            self.require(
                !is_set,
                place,
                &format!("`client.{key}` does not apply to this protocol"),
                "remove that key",
            );
        }
    }

    fn check_requests(
        &mut self,
        name: &str,
        rules: &OperationRules,
        known: &[&str],
        required: &[&str],
    ) {
        for request in [&rules.request].into_iter().chain(&rules.alternatives) {
            self.check_request(name, (request, rules.body.as_ref()), known, required);
        }
    }

    fn check_request(
        &mut self,
        name: &str,
        (request, body): (&Template, Option<&Template>),
        known: &[&str],
        required: &[&str],
    ) {
        let parts = [request].into_iter().chain(body);
        let used = Vec::from_iter(
            parts.flat_map(|it: &Template| self.check_placeholders(it, it.place(), known)),
        );
        for argument in required {
            let title = format!("`{name}` does not send its {{{argument}}}");
            self.require(
                used.iter().any(|it| it == argument),
                request.place(),
                &title,
                "add the placeholder to the request",
            );
        }
        if *self.file.client.protocol == WireProtocol::Http {
            let is_valid = matches!(Vec::from_iter(request.split(' '))[..], [_, path] if path.starts_with('/'));
            self.require(
                is_valid,
                request.place(),
                "invalid HTTP request",
                "write a method and a path, such as \"GET /keys/{key}\"",
            );
        } else {
            self.require(
                words::split(request)
                    .is_some_and(|words| words.split(|it| it == ";").all(|it| !it.is_empty())),
                request.place(),
                "a command is empty or has an open quote",
                "write words such as \"MULTI ; GET {key} ; EXEC\"",
            );
            self.require(
                body.is_none(),
                request.place(),
                "a RESP command has no body",
                "remove `body`",
            );
        }
    }

    fn check_replies(&mut self, name: &str, rules: &OperationRules) {
        let is_read = matches!(name, "get" | "local-get");
        let is_conditional = matches!(name, "cas" | "create");
        for (key, pattern, applies) in [
            ("absent", &rules.absent, is_read),
            (
                "mismatch",
                &rules.mismatch,
                is_conditional || matches!(name, "acquire" | "renew" | "release"),
            ),
        ] {
            if let Some(pattern) = pattern {
                self.require(
                    applies,
                    pattern.place(),
                    &format!("`{key}` does not apply to `{name}`"),
                    "remove it",
                );
            } else if *self.file.client.protocol == WireProtocol::Http {
                let help =
                    format!("add a pattern for the status and the body, such as {key} = '^404'");
                self.require(
                    !applies,
                    rules.request.place(),
                    &format!("`{name}` needs the key `{key}`"),
                    &help,
                );
            }
        }
        if let Some(pointer) = &rules.value {
            self.require(
                is_read || is_conditional,
                pointer.place(),
                &format!("`value` does not apply to `{name}`"),
                "remove it",
            );
            self.require(
                pointer.is_empty() || pointer.starts_with('/'),
                pointer.place(),
                "invalid JSON pointer",
                "write a path such as \"/items/0/value\"",
            );
        }
    }
}
