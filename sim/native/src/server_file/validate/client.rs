//! Checks the `[client]` table of a server file.

use super::{Validator, is_identifier};
use crate::server_file::{
    ConsumerRules, LockRules, OperationName, OperationRules, Placed, Template, TransactionRules,
    WireProtocol, words,
};

/// Pairs of placeholders of which a request needs only one.
const EQUIVALENTS: [(&str, &str); 2] = [("ttl-ms", "ttl-s"), ("position", "after")];

/// Returns whether `name` can be a method or the name of a header (RFC 9110, section 5.6.2).
fn is_token(name: &str) -> bool {
    let is_valid = |it: char| it.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(it);
    !name.is_empty() && name.chars().all(is_valid)
}

impl Validator<'_> {
    fn check_lock(&mut self, lock: &LockRules) {
        for (name, rules, required) in [
            ("acquire", Some(&lock.acquire), &["key", "ttl-ms"]),
            ("renew", lock.renew.as_ref(), &["key", "ttl-ms"]),
            ("release", lock.release.as_ref(), &["key", "value"]),
        ] {
            if let Some(rules) = rules {
                self.check_requests(name, rules, &["key", "value", "ttl-ms", "ttl-s"], required);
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
            ("trim-newline", client.trim_newline, !uses_lines),
            ("retry", client.retry.is_some(), !uses_lines),
            ("unknown", client.unknown.is_some(), !uses_lines),
            ("missing", client.missing.is_some(), !uses_lines),
            (
                "headers",
                !client.headers.is_empty(),
                *client.protocol == WireProtocol::Http,
            ),
        ] {
            self.check_presence(key, is_set, applies, false);
        }
        for (name, value) in &client.headers {
            self.require(
                is_token(name) && !value.contains(['\r', '\n', '\0']),
                client.protocol.place(),
                &format!(
                    "`client.headers.{}` is not a valid header",
                    name.escape_debug()
                ),
                "write a name without spaces or a colon, and a value on one line",
            );
        }
        if let Some(names) = &client.operations {
            let has_basics =
                names.contains(&OperationName::Get) && names.contains(&OperationName::Put);
            self.require(
                has_basics || client.lacks_store(),
                names.place(),
                "`get` and `put` are required",
                "add them",
            );
        }
        self.check_presence(
            "txn",
            client.txn.is_some(),
            *client.protocol != WireProtocol::Resp,
            client.protocol.is_sql(),
        );
        if let Some(rules) = &client.txn {
            return self.check_transactions(rules);
        }
        client.lock.iter().for_each(|it| self.check_lock(it));
        self.check_feeds();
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
                !uses_lines && !client.protocol.is_sql(),
                matches!(name, "get" | "put") && !client.lacks_store(),
            );
            if let Some(rules) = rules {
                self.check_requests(name, rules, &arguments[..count], &arguments[..count]);
                self.check_replies(name, rules);
            }
        }
    }

    fn check_transactions(&mut self, rules: &TransactionRules) {
        let client = &self.file.client;
        let (is_sql, is_http) = (
            client.protocol.is_sql(),
            *client.protocol == WireProtocol::Http,
        );
        let of_keys = [
            &client.get,
            &client.local_get,
            &client.put,
            &client.append,
            &client.cas,
            &client.create,
            &client.delete,
        ];
        let of_feeds = [&client.produce, &client.enqueue, &client.ack];
        let has_others = of_keys.into_iter().chain(of_feeds).any(Option::is_some)
            || [&client.watch, &client.fetch, &client.dequeue]
                .into_iter()
                .any(Option::is_some)
            || client.lock.is_some()
            || client.model.is_some()
            || client.operations.is_some();
        self.require(
            !has_others,
            rules.isolation.place(),
            "clients send either transactions or other operations",
            "use a second server file",
        );
        self.check_presence(
            "txn.aborted",
            rules.aborted.is_some(),
            is_sql || is_http,
            false,
        );
        self.check_presence("txn.call", rules.call.is_some(), is_http, true);
        if let Some(call) = rules.call.as_ref().filter(|_| is_http) {
            self.check_requests("txn.call", call, &["txn"], &["txn"]);
            call.value.iter().for_each(|it| self.check_pointer(it));
        }
        for (name, template, arguments) in [
            ("txn.user", &rules.user, &[][..]),
            ("txn.database", &rules.database, &[]),
            ("txn.begin", &rules.begin, &[]),
            ("txn.audit-begin", &rules.audit_begin, &[]),
            ("txn.read", &rules.read, &["key"]),
            ("txn.append", &rules.append, &["key", "value"]),
        ] {
            self.check_presence(name, template.is_some(), is_sql, !arguments.is_empty());
            let Some(template) = template else {
                continue;
            };
            let used = self.check_placeholders(template, template.place(), arguments);
            for argument in arguments
                .iter()
                .filter(|it| !used.iter().any(|used| used == *it))
            {
                let title = format!("`{name}` does not send its {{{argument}}}");
                self.require(
                    false,
                    template.place(),
                    &title,
                    "add the placeholder to the statement",
                );
            }
            let is_text = !template.trim().is_empty() && !template.contains('\0');
            self.require(
                is_text,
                template.place(),
                "the text is empty or has a NUL",
                "write SQL or a name",
            );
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

    fn check_feeds(&mut self) {
        use OperationName::{Ack, Dequeue, Enqueue, Fetch, Produce, Watch};
        let client = &self.file.client;
        let (is_http, place) = (
            *client.protocol == WireProtocol::Http,
            client.protocol.place(),
        );
        let log = [(Produce, "produce"), (Fetch, "fetch")];
        let queue = [(Enqueue, "enqueue"), (Dequeue, "dequeue"), (Ack, "ack")];
        for (feed, operations) in [("log", &log[..]), ("queue", &queue)] {
            let is_declared = operations.iter().any(|it| client.has(it.0));
            for (operation, name) in operations {
                self.require(
                    client.has(*operation) || !is_declared,
                    place.clone(),
                    &format!("the {feed} lacks `{name}`"),
                    "add that operation to [client]",
                );
            }
        }
        let feeds = &self.file.feeds;
        for (feed, guarantees, read) in [("watch", feeds.watch, Watch), ("log", feeds.log, Fetch)] {
            self.require(
                guarantees.is_none() || client.has(read),
                place.clone(),
                &format!("`feeds.{feed}` is set, but the clients have no {feed}"),
                "add its operations to [client], or remove that table",
            );
        }
        let is_plain = client.model.is_none() && *client.protocol != WireProtocol::Maelstrom;
        self.require(
            is_plain || client.feeds().is_empty(),
            place,
            "a watch, a log or a queue needs `http`, or `lines` without a `model`",
            "use a second server file",
        );
        for (name, rules, argument) in [
            ("produce", &client.produce, "value"),
            ("enqueue", &client.enqueue, "value"),
            ("ack", &client.ack, "receipt"),
        ] {
            self.check_presence(name, rules.is_some(), is_http, false);
            if let Some(rules) = rules {
                self.check_requests(name, rules, &[argument], &[argument]);
                self.check_replies(name, rules);
            }
        }
        let arguments = ["position", "after", "prefix", "prefix-end"];
        for (name, rules, count) in [
            ("watch", &client.watch, 4),
            ("fetch", &client.fetch, 2),
            ("dequeue", &client.dequeue, 0),
        ] {
            self.check_presence(name, rules.is_some(), is_http, false);
            if let Some(rules) = rules {
                self.check_consumer(name, rules, &arguments[..count]);
            }
        }
    }

    fn check_consumer(&mut self, name: &str, rules: &ConsumerRules, known: &[&str]) {
        let used = self.check_request(&rules.request, rules.body.as_ref(), known);
        self.check_arguments(name, &rules.request, &used, &known[..known.len().min(1)]);
        if let Some(pattern) = &rules.deleted {
            self.require(
                name == "watch",
                pattern.place(),
                &format!("`deleted` does not apply to `{name}`"),
                "remove it",
            );
        }
        for (key, pointer, applies) in [
            ("position", &rules.position, name != "dequeue"),
            ("key", &rules.key, name == "watch"),
            ("receipt", &rules.receipt, name == "dequeue"),
        ] {
            match pointer {
                Some(pointer) => {
                    self.require(
                        applies,
                        pointer.place(),
                        &format!("`{key}` does not apply to `{name}`"),
                        "remove it",
                    );
                    self.check_pointer(pointer);
                }
                None => self.require(
                    !applies,
                    rules.request.place(),
                    &format!("`{name}` needs the key `{key}`"),
                    &format!("add its JSON pointer in an event, such as {key} = \"/{key}\""),
                ),
            }
        }
        rules
            .events
            .iter()
            .chain([&rules.value])
            .for_each(|it| self.check_pointer(it));
    }

    fn check_pointer(&mut self, pointer: &Placed<String>) {
        self.require(
            pointer.is_empty() || pointer.starts_with('/'),
            pointer.place(),
            "invalid JSON pointer",
            "write a path such as \"/items/0/value\"",
        );
    }

    fn check_requests(
        &mut self,
        name: &str,
        rules: &OperationRules,
        known: &[&str],
        required: &[&str],
    ) {
        let (mut known, mut earlier) = (known.to_vec(), Vec::new());
        for step in &rules.before {
            self.require(
                name != "ack",
                step.request.place(),
                "`before` does not apply to `ack`",
                "remove it",
            );
            earlier.extend(self.check_request(&step.request, step.body.as_ref(), &known));
            for (saved, pointer) in &step.save {
                let is_free = is_identifier(saved) && !known.contains(&saved.as_str());
                self.require(
                    is_free,
                    pointer.place(),
                    &format!("`{saved}` cannot name a new placeholder"),
                    "choose an unused name of a-z, 0-9, `-` and `_`",
                );
                self.check_pointer(pointer);
                known.push(saved);
            }
            if let Some(pointer) = &step.value {
                self.require(
                    matches!(name, "cas" | "renew" | "release"),
                    pointer.place(),
                    &format!("`value` does not apply before `{name}`"),
                    "remove it",
                );
                self.check_pointer(pointer);
                earlier.push(if name == "cas" { "expected" } else { "value" }.to_owned());
            }
        }
        for request in [&rules.request].into_iter().chain(&rules.alternatives) {
            let used = [
                self.check_request(request, rules.body.as_ref(), &known),
                earlier.clone(),
            ]
            .concat();
            self.check_arguments(name, request, &used, required);
        }
    }

    fn check_arguments(
        &mut self,
        name: &str,
        request: &Template,
        used: &[String],
        required: &[&str],
    ) {
        let is_lock = matches!(name, "acquire" | "renew" | "release");
        let table = format!("client.{}{name}", if is_lock { "lock." } else { "" });
        let mut help = format!("add the placeholder to the request, or in HTTP to `{table}.body`");
        if matches!(name, "cas" | "release") {
            help += &format!("; or compare the value in `{table}.before`");
        }
        for argument in required {
            let is_sent = used
                .iter()
                .any(|it| it == argument || EQUIVALENTS.contains(&(argument, it)));
            self.require(
                is_sent,
                request.place(),
                &format!("`{name}` does not send its {{{argument}}}"),
                &help,
            );
        }
    }

    /// Returns the placeholders that the request has.
    fn check_request(
        &mut self,
        request: &Template,
        body: Option<&Template>,
        known: &[&str],
    ) -> Vec<String> {
        let parts = [request].into_iter().chain(body);
        let used = Vec::from_iter(
            parts.flat_map(|it: &Template| self.check_placeholders(it, it.place(), known)),
        );
        if *self.file.client.protocol == WireProtocol::Http {
            let is_valid = matches!(Vec::from_iter(request.split(' '))[..], [method, path] if is_token(method) && path.starts_with('/') && !path.contains(char::is_control));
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
        used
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
        if let Some(pointer) = &rules.position {
            let is_watched = matches!(name, "put" | "delete") && self.file.client.watch.is_some();
            self.require(
                name == "produce" || is_watched,
                pointer.place(),
                &format!("`position` does not apply to `{name}`"),
                "only `produce` has it, and `put` and `delete` if there is a `watch`",
            );
            self.check_pointer(pointer);
        }
        if let Some(pointer) = &rules.value {
            self.require(
                is_read || is_conditional,
                pointer.place(),
                &format!("`value` does not apply to `{name}`"),
                "remove it",
            );
            self.check_pointer(pointer);
        }
    }
}
