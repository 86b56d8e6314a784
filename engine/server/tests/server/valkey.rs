//! Sends the same random commands to `synod-kv` and to Valkey, and compares the replies.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};

use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{Config, RngSeed, TestError, TestRunner};
use serde_json::{Value, json};

use crate::harness::{Server, connect, eventually, format_cluster, free_port, resp};

const KEYS: &[&str] = &["a", "b", "ab", "a-c", "[", ""];
const VALUES: &[&str] = &["", "1", "-7", "01", "9223372036854775807", "text"];
const NUMBERS: &[&str] = &[
    "0",
    "1",
    "-3",
    "x",
    "1.5",
    "9223372036854775807",
    "-9223372036854775808",
];
const PATTERNS: &[&str] = &[
    "*", "?", "a*", "*b", "*a*c", "?*", "[ab]", "[^a]*", "[c-a]?", "a[-]c", "a[\\-]?", "\\[", "[",
    "[a", "a\\", "",
];
const SCRIPTS: &[&str] = &[
    "if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) else return 0 end",
    "return {KEYS[1], ARGV[1], #KEYS, 3.99, -2.5, true, false, {'x', {}}, nil, 'after'}",
    "return redis.call('set', KEYS[1], ARGV[1], 'NX')",
    "return {redis.call('incrby', KEYS[1], 2), redis.call('type', KEYS[1]), redis.call('mget', 'a', 'b')}",
    "local reply = redis.pcall('decr', KEYS[1]) return {type(reply), type(reply) == 'table' and reply.err}",
    "redis.call('append', KEYS[1], 'z') return redis.call('nonsense')",
    "local ok, why = pcall(redis.call, 'get') return {ok, type(why)}",
    "return redis.error_reply('MINE ' .. ARGV[1] .. '.')",
    "return redis.status_reply(redis.sha1hex(ARGV[1]))",
    "return {string.format('%05.1f %s', 2.25, 10 / 2), (ARGV[1]:gsub('%d', '<%0>')), ARGV[1]:find('e', 1, true)}",
    "local t = {3, 1, 2} table.sort(t) table.insert(t, 1, 9) table.remove(t) return table.concat(t, ',')",
    "local t = {} for w in ('a b'):gmatch('%a') do t[#t + 1] = w end return {select('#', unpack(t)), unpack(t)}",
    "return cjson.encode({ARGV[1], 1.5, {k = cjson.null}, {}, 'a/\\n', cjson.decode('[1, {\"x\": false}]')})",
    "return {pcall(cjson.decode, '{') or false, #redis.call('time'), redis.call('ping'), pcall(redis.sha1hex) or false}",
    "return {bit.band(-1, 77), bit.bxor(5, 3, -8), bit.lshift(3, 31), bit.arshift(-9, 1), bit.ror(5, 2), bit.tohex(bit.bswap(258), -6)}",
    "return {('2026-12-31T10:00'):match('^(%d+)-(%d+)-(%d+)T(%d+):(%d+)$')}",
    "return {setmetatable({}, {__index = function(_, k) return k end}).x, xpcall(error, function() return 'h' end)}",
    "return {redis.call('getdel', KEYS[1]), redis.call('flushdb'), redis.call('msetnx', 'a', ARGV[1])}",
    "local step = ('a=1'):gmatch('(%w)=(%w)') return {{step()}, select('#', step()), select('#', step())}",
    "return missing",
    "created = 1",
    "return (",
];

/// The commands. A word in angle brackets is drawn.
const FORMS: &[&str] = &[
    "GET <key>",
    "SET <key> <value>",
    "SET <key> <value> <set>",
    "SET <key> <value> <set> <set>",
    "SET <key> <value> <set> <set> <set>",
    "SETNX <key> <value>",
    "SETEX <key> <seconds> <value>",
    "PSETEX <key> <millis> <value>",
    "MGET <key> <key> <key>",
    "MSET <key> <value> <key> <value>",
    "DEL <key> <key>",
    "MSETNX <key> <value> <key> <value>",
    "GETRANGE <key> <number> <number>",
    "STRLEN <key>",
    "GETDEL <key>",
    "RENAME <key> <key>",
    "FLUSHDB",
    "FLUSHALL ASYNC",
    "UNLINK <key>",
    "DELIFEQ <key> <value>",
    "EXISTS <key> <key>",
    "APPEND <key> <value>",
    "INCR <key>",
    "DECR <key>",
    "INCRBY <key> <number>",
    "DECRBY <key> <number>",
    "EXPIRE <key> <seconds>",
    "EXPIRE <key> <seconds> <expire>",
    "PEXPIRE <key> <millis> <expire> <expire>",
    "PERSIST <key>",
    "TTL <key>",
    "PTTL <key>",
    "TYPE <key>",
    "DBSIZE",
    "KEYS <pattern>",
    "SCAN 0 COUNT 1000 MATCH <pattern>",
    "SCAN 0 TYPE <type> COUNT 1000",
    "EVAL <script> 1 <key> <value>",
    "EVAL <script> <number> <key> <value>",
    "EVALSHA <digest> 1 <key> <value>",
    "SCRIPT LOAD <script>",
    "SCRIPT EXISTS <digest> <digest>",
    "SCRIPT FLUSH",
    "WATCH <key>",
    "WATCH <key> <key>",
    "MULTI",
    "MULTI",
    "EXEC",
    "EXEC",
    "EXEC",
    "DISCARD",
    "UNWATCH",
    "PING",
    "PING <value>",
    "ECHO <value>",
    "TIME",
];

/// The commands that only Valkey takes in a transaction, so they are left out there.
const CONNECTION_FORMS: &[&str] = &[
    "ROLE",
    "HELLO <protocol>",
    "SELECT 0",
    "AUTH wrong",
    "CLIENT SETNAME name",
    "CONFIG GET nothing",
    "COMMAND INFO <name> nonsense",
    "INFO",
    "QUIT",
];

#[derive(Clone, Debug)]
struct Step {
    connection: usize,
    form: Index,
    choices: [Index; 8],
    /// Whether the last word is left out.
    is_cut: bool,
}

fn step() -> impl Strategy<Value = Step> {
    (
        0..2usize,
        any::<(Index, [Index; 8])>(),
        prop::bool::weighted(0.03),
    )
        .prop_map(|(connection, (form, choices), is_cut)| Step {
            connection,
            form,
            choices,
            is_cut,
        })
}

fn names() -> BTreeSet<String> {
    let forms = FORMS.iter().chain(CONNECTION_FORMS);
    forms
        .map(|form| form.split(' ').next().unwrap().to_lowercase())
        .collect()
}

impl Step {
    fn words(&self, number: usize, is_in_transaction: bool) -> Vec<String> {
        let forms = [
            FORMS,
            if is_in_transaction {
                &[]
            } else {
                CONNECTION_FORMS
            },
        ]
        .concat();
        let (mut words, mut choices) = (Vec::new(), self.choices.iter());
        for word in self.form.get(&forms).split(' ') {
            let choice = choices.next().unwrap();
            let pick = |options: &[&str]| (*choice.get(options)).to_owned();
            // Any two times to live differ by far more than the test takes.
            let seconds = 10_000 * (1 + number + 1000 * choice.index(97) % 7000);
            let time = |valid: usize| match choice.index(1000) % 5 {
                0 => pick(&["0", "-3", "x", "9223372036854775807"]),
                _ => valid.to_string(),
            };
            match word {
                "<key>" => words.push(pick(KEYS)),
                "<value>" => words.push(pick(VALUES)),
                "<number>" => words.push(pick(NUMBERS)),
                "<pattern>" => words.push(pick(PATTERNS)),
                "<script>" => words.push(pick(SCRIPTS)),
                "<digest>" => words.push(sha1(&pick(SCRIPTS))),
                "<type>" => words.push(pick(&["string", "list"])),
                "<protocol>" => words.push(pick(&["2", "3", "4"])),
                "<name>" => words.push(choice.get(&Vec::from_iter(names())).clone()),
                "<seconds>" => words.push(time(seconds)),
                "<millis>" => words.push(time(seconds * 1000)),
                "<expire>" => words.push(pick(&["NX", "XX", "GT", "lt", "LT", "ZZ"])),
                "<set>" => {
                    let option = pick(&["NX", "xx", "GET", "KEEPTTL", "IFEQ", "EX", "PX", "ZZ"]);
                    let argument = match &*option {
                        "IFEQ" => Some(VALUES[choice.index(1000) % VALUES.len()].to_owned()),
                        "EX" => Some(time(seconds)),
                        "PX" => Some(time(seconds * 1000)),
                        _ => None,
                    };
                    words.extend([option].into_iter().chain(argument));
                }
                word => words.push(word.to_owned()),
            }
        }
        words.truncate(words.len() - usize::from(self.is_cut && words.len() > 1));
        words
    }
}

fn sha1(text: &str) -> String {
    hex::encode(ring::digest::digest(
        &ring::digest::SHA1_FOR_LEGACY_USE_ONLY,
        text.as_bytes(),
    ))
}

struct Connection(BufReader<TcpStream>);

impl Connection {
    fn open(server: &Server) -> Self {
        Self(BufReader::new(connect(&server.report["resp"])))
    }

    fn call(&mut self, words: &[impl AsRef<str>]) -> Value {
        let mut bytes = format!("*{}\r\n", words.len());
        for word in words.iter().map(AsRef::as_ref) {
            bytes += &format!("${}\r\n{word}\r\n", word.len());
        }
        self.0.get_mut().write_all(bytes.as_bytes()).unwrap();
        self.read()
    }

    /// Returns a reply with its type. Of an error, it keeps only the code.
    fn read(&mut self) -> Value {
        let mut line = String::new();
        self.0.read_line(&mut line).unwrap();
        let (kind, rest) = line.trim_end().split_at(1);
        match (kind, rest.parse::<usize>()) {
            ("$" | "=", Ok(length)) => {
                let mut bytes = vec![0; length + 2];
                self.0.read_exact(&mut bytes).unwrap();
                json!(format!("${}", String::from_utf8_lossy(&bytes[..length])))
            }
            ("*" | "~", Ok(count)) => (0..count).map(|_| self.read()).collect(),
            ("%", Ok(count)) => {
                json!({ "map": Vec::from_iter((0..2 * count).map(|_| self.read())) })
            }
            (":", _) => json!(rest.parse::<i64>().unwrap()),
            ("-", _) => json!(line.split_whitespace().next()),
            _ => json!(line.trim_end()),
        }
    }
}

/// Removes the parts of a reply that may differ: the order of keys, elapsed time, and facts about the server.
fn normalize(words: &[String], reply: &mut Value) {
    let sort = |keys: &mut Value| keys.as_array_mut().unwrap().sort_by_key(Value::to_string);
    let round = |left: i64, unit: i64| {
        json!(if left < 0 {
            left
        } else {
            (left + unit / 2) / unit
        })
    };
    match (&*words[0], &*reply) {
        ("KEYS", Value::Array(_)) => sort(reply),
        ("SCAN", Value::Array(_)) => sort(&mut reply[1]),
        ("TTL", Value::Number(left)) => *reply = round(left.as_i64().unwrap(), 1000),
        ("PTTL", Value::Number(left)) => *reply = round(left.as_i64().unwrap(), 1_000_000),
        ("TIME", Value::Array(parts)) => *reply = json!(parts.len()),
        ("INFO", Value::String(text)) => *reply = json!(text.contains("redis_version:")),
        ("HELLO", Value::Array(fields)) => *reply = json!(fields[4..6]),
        ("HELLO", Value::Object(_)) => *reply = json!([reply["map"][5]]),
        // The name, the arity and the positions of the keys.
        ("COMMAND", Value::Array(_)) => {
            reply[0] = json!([0, 1, 3, 4, 5].map(|field| &reply[0][field]));
        }
        _ => {}
    }
}

/// Whether `synod-kv` finds a wrong argument when the command is queued. That aborts its transaction, while
/// Valkey finds it at the `EXEC`, and runs the other commands.
fn is_left_out_of_transactions(synod: &mut Connection, words: &[String]) -> bool {
    if words.len() == 1 || words[0] == "WATCH" {
        return false;
    }
    synod.call(&["MULTI"]);
    let is_queued = synod.call(words) == "+QUEUED";
    synod.call(&["DISCARD"]);
    !is_queued
}

/// Runs the steps from an empty state, and returns each command with its reply.
fn transcript(
    server: &Server,
    synod: &mut Connection,
    steps: &[Step],
) -> Vec<(Vec<String>, Value)> {
    let mut connections = [(); 2].map(|()| (Connection::open(server), None::<Vec<Vec<String>>>));
    connections[0].0.call(&[&["DEL"], KEYS].concat());
    connections[0].0.call(&["SCRIPT", "FLUSH"]);
    let mut transcript = Vec::new();
    for (number, step) in steps.iter().enumerate() {
        let (connection, queued) = &mut connections[step.connection];
        let words = step.words(number, queued.is_some());
        if queued.is_some() && is_left_out_of_transactions(synod, &words) {
            continue;
        }
        let mut reply = connection.call(&words);
        match (&*words[0], reply.as_str()) {
            ("MULTI", Some("+OK")) => *queued = Some(Vec::new()),
            (_, Some("+QUEUED")) => queued.as_mut().unwrap().push(words.clone()),
            ("EXEC" | "DISCARD", _) => {
                let replies = reply.as_array_mut().into_iter().flatten();
                for (words, reply) in queued.take().into_iter().flatten().zip(replies) {
                    normalize(&words, reply);
                }
            }
            ("QUIT", _) => *connection = Connection::open(server),
            _ => normalize(&words, &mut reply),
        }
        transcript.push((words, reply));
    }
    transcript
}

#[test]
#[ignore = "needs valkey-server 9 on the PATH; .ci/run installs it"]
fn every_command_answers_as_valkey_does() {
    let root = format_cluster(1);
    let synod = Server::start(root.path(), "r1", "");
    eventually("the version is raised", || {
        resp(&synod.report, "STRLEN k") == ":0"
    });
    let port = free_port().to_string();
    let process = Command::new("valkey-server")
        .args(["--bind", "127.0.0.1", "--port", &port, "--save", ""])
        .current_dir(root.path())
        .stdout(Stdio::null())
        .spawn()
        .expect("valkey-server is on the PATH");
    let address = format!("127.0.0.1:{port}");
    let valkey = Server {
        process,
        report: json!({ "resp": address }),
    };
    eventually("Valkey listens", || TcpStream::connect(&address).is_ok());

    let listed = Connection::open(&synod).call(&["COMMAND", "LIST"]);
    let listed = listed.as_array().unwrap().iter();
    let listed: BTreeSet<_> = listed
        .map(|name| name.as_str().unwrap()[1..].to_owned())
        // Only a Sentinel has this one.
        .filter(|name| name != "sentinel")
        .collect();
    assert_eq!(listed, names(), "every command must be compared");

    // For a longer run, set PROPTEST_CASES.
    let config = Config {
        max_shrink_time: 5000,
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(1),
        ..Config::default()
    };
    let outcome = TestRunner::new(config).run(&prop::collection::vec(step(), 1..200), |steps| {
        let mut spare = Connection::open(&synod);
        let [ours, theirs] = [&synod, &valkey].map(|server| transcript(server, &mut spare, &steps));
        let same = ours
            .iter()
            .zip(&theirs)
            .take_while(|(one, other)| one == other)
            .count();
        prop_assert_eq!(
            ours.get(same),
            theirs.get(same),
            "after {:?}",
            &ours[..same]
        );
        Ok(())
    });
    if let Err(TestError::Fail(reason, _) | TestError::Abort(reason)) = outcome {
        panic!("{reason}");
    }
}
