//! Compares Linux AIO with the host's, and tests what the seed and the disk decide.

use std::collections::BTreeSet;

use super::{
    Program, assert_same_as_linux, boot_with_gaps, empty_disk, emulated_results, lose_power,
    output_on, perl, results, results_on, sequences,
};

fn with_aio(script: &str) -> Program {
    perl(&format!("{}{script}", include_str!("aio.pl")))
}

fn results_of_seeds(script: &str) -> BTreeSet<Vec<String>> {
    let run = |seed| results(&output_on(&mut empty_disk(), seed, &with_aio(script)));
    assert_eq!(run(0), run(0));
    (0..12).map(run).collect()
}

#[test]
fn invalid_calls_give_the_errors_of_linux() {
    assert_same_as_linux(&with_aio(
        r#"show setup(0), setup(-1), setup(1 << 23), call(206, 1, 8), call(206, 1, place(pack 'Q', 1));
        ($c, $f, $b) = (setup(8), file('f', O_RDWR), place('x' x 1024));
        show call(207, 0), call(207, $b), call(209, $b, 0, 0), call(209, $c, -1, 0), call(209, $c, 0, 0), call(209, $c, 1, 8), submit($c, 8);
        show events($c, @$_) for [-1, 1], [2, 1], [0, 0], [0, 1], [1, 1, 0, 1000], [0, 1, -1, 0], [1, 1, -1, 1_000_000_001];
        show call(208, $c, 0, 1, $b, 8), call(333, $c, 0, 1, $b, 0, 8), call(333, $c, 0, 1, $b, 0, place(pack 'QQ', $b, 7));
        show call(210, $c, 8, $b), call(210, $c, iocb(), $b);
        %write = (op => $PWRITE, fd => $f, buffer => $b, length => 512);
        opendir FOLDER, '.';
        show "@$_[0, 2]:", perform($c, %write, @$_) for
            [op => 4], [op => 9], [fd => 999], [fd => file('f', O_RDONLY)], [fd => call(2, place('f'), 0x200000)], [reserved => 1],
            [length => -1], [length => 0], [offset => -1], [offset => ~0 >> 1], [buffer => 8], [buffer => 1 << 63], [rw => 1 << 30],
            [flags => 1, eventfd => 999], [flags => 1, eventfd => $f], [flags => 2, priority => 2 << 13], [flags => 2, priority => 7 << 13],
            [op => $PREAD, fd => file('f', O_WRONLY)], [op => $PREAD, fd => fileno FOLDER], [op => $PREAD, buffer => 8],
            [op => $PWRITEV, length => 1025], [op => $PWRITEV, buffer => 8], [op => $PWRITEV, length => 1, buffer => place(pack 'Qq', $b, -1)],
            [op => $FSYNC];
        show perform($c, op => $FDSYNC, @$_) for [fd => $f], [fd => fileno FOLDER], [fd => fileno TO], [fd => $f, rw => $DSYNC];
        show submit($c, iocb(%write, data => 1), iocb(op => 4), iocb(%write)), call(208, $c, 1, 1, 8, 0), events($c, 1, 9);
        $SIG{XFSZ} = sub { $signals++ };
        call(160, 1, place(pack 'QQ', 600, 600));
        show perform($c, %write, offset => $_), $signals for 512, 600;
        show call(207, $c), call(207, $c), submit($c);"#,
    ));
}

#[test]
fn random_requests_give_the_results_of_linux() {
    for seed in sequences().step_by(4) {
        assert_same_as_linux(&with_aio(&format!(
            "srand {seed}; {}",
            r#"sub pick { $_[rand @_] }
            ($c, $e) = (setup(16), call(290, 0, O_NONBLOCK));
            @fds = map { file('f', $_) } O_RDWR, O_RDWR, O_RDWR | O_APPEND, O_RDWR | O_DSYNC, O_RDONLY;
            for $round (1..20) {
                @buffers = map { place(pick('a'..'z') x 9000) } 0..rand 4;
                @requests = map {
                    ($op, $b, @sizes) = (pick($PREAD, $PWRITE, $PREADV, $PWRITEV, $FSYNC), $buffers[$_], map { pick(0, 1, 700, 4096) } 1, 2);
                    iocb(data => $_, op => $op, fd => pick(@fds), flags => pick(0, 1), eventfd => $e, $op == $FSYNC ? () : (
                        offset => pick(0, 1, 4096, int rand 20000), rw => pick(0, 0, $DSYNC, $APPEND),
                        $op < $PREADV ? (buffer => $b, length => $sizes[0]) : (buffer => place(pack 'Q*', $b + 4500, $sizes[0], $b, $sizes[1]), length => 2)));
                } 0..$#buffers;
                $count = submit($c, @requests);
                show $count, -s 'f', sort(events($c, $count + 0, 9)), map { unpack '%32N*', peek($_, 9000) } @buffers;
                $signalled += grep { unpack 'x56L', peek($_, 64) } @requests[0 .. $count - 1];
            }
            call(207, $c);
            $b = place('x' x 8);
            show call(0, $e, $b, 8), $signalled, unpack 'Q', peek($b, 8);"#
        )));
    }
}

#[test]
fn a_program_can_take_events_out_of_the_ring_and_move_it() {
    assert_same_as_linux(&with_aio(
        r#"($other, $c) = (setup(1), setup(1));
        ($index, $slots, @rest) = unpack 'L8', peek($c, 32);
        show $index, @rest;
        $request = iocb(data => 7, key => 5, op => $PWRITE, fd => file('f', O_RDWR), buffer => place('abc'), length => 3);
        for (1 .. 2 * $slots) {
            submit($c, $request);
            ($head, $tail) = unpack 'x8LL', peek($c, 16);
            @event = unpack 'Q4', peek($c + 32 + 32 * $head, 32);
            $wrong++ if "@event" ne "7 $request 3 0" || $tail != ($head + 1) % $slots;
            poke($c + 8, pack 'L', $tail);
        }
        show $wrong + 0, unpack('x8L', peek($request, 12)), events($c, 0, 1);
        $filled++ while ($result = submit($c, $request)) eq 1;
        show $result, $filled < $slots, scalar(events($c, 100, 100)), submit($c, $request);
        $bytes = 32 + 32 * $slots;
        $moved = call(25, $c, $bytes, $bytes, 3, call(9, 0, $bytes, 3, 0x22, -1, 0));
        show events($c, 1, 1), events($moved, 1, 1);
        unless (fork) { show 'child', submit($moved, $request); POSIX::_exit(0) }
        wait;
        show call(207, $moved), call(26, $moved, 1, 1);"#,
    ));
}

#[test]
fn a_signal_ends_the_wait_for_events() {
    assert_same_as_linux(&with_aio(
        r#"($c, $b) = (setup(1), place('x' x 64));
        POSIX::sigaction(10, POSIX::SigAction->new(sub { $signals++ }, POSIX::SigSet->new, POSIX::SA_RESTART));
        POSIX::sigprocmask(POSIX::SIG_BLOCK, POSIX::SigSet->new(10));
        $no_mask = place(pack 'QQ', place(pack 'Q', 0), 8);
        kill 10, $$;
        show call(333, $c, 1, 2, $b, place(pack 'qq', 0, 1000), 0), $signals + 0;
        show call(333, $c, 1, 2, $b, 0, $no_mask), $signals;
        submit($c, iocb(op => $PWRITE, fd => file('f', O_RDWR)));
        kill 10, $$;
        show call(333, $c, 2, 2, $b, 0, $no_mask);"#,
    ));
}

/// Opens `f` for direct I/O, and defines a request that fills the sector at an offset with a letter.
const DIRECT: &str = r#"($c, $f) = (setup(8), file('f', O_RDWR | $DIRECT));
    sub sector { my ($letter, $at, @more) = @_; (data => ord($letter) - 96, op => $PWRITE, fd => $f, buffer => place($letter x 512), length => 512, offset => $at, @more) }
    sub letters { open my $file, '<', 'f'; join '', <$file> =~ /(.).{511}/gs }"#;

#[test]
fn only_direct_requests_complete_in_an_order_that_the_seed_decides() {
    let race = "submit($c, map { iocb(sector($_, 0)) } a..c); show events($c, 3, 3); show letters";
    let direct = results_of_seeds(&format!("{DIRECT} {race}"));
    assert!(direct.len() > 3, "{direct:?}");
    for lines in direct {
        let last = usize::from(lines[1].as_bytes()[0] - b'a') + 1;
        assert!(lines[0].ends_with(&format!("{last}=512")), "{lines:?}");
    }
    let buffered = results_of_seeds(&format!("{DIRECT} $f = file('f', O_RDWR); {race}"));
    assert_eq!(Vec::from_iter(buffered), [["1=512 2=512 3=512", "c"]]);
}

#[test]
fn an_fsync_covers_only_the_writes_that_have_completed() {
    let after_power_loss = |script: &str| {
        BTreeSet::from_iter((0..8).map(|seed| {
            let mut disk = empty_disk();
            let start = "call(1, $f, place('o' x 512), 512); call(162); $sync = iocb(op => $FDSYNC, fd => $f);";
            output_on(&mut disk, seed, &with_aio(&format!("{DIRECT} {start} {script}")));
            lose_power(&mut disk);
            results_on(&mut disk, &perl("open F, 'f'; show getc F")).concat()
        }))
    };
    for (script, expected) in [
        ("perform($c, sector('n', 0))", "o"),
        ("perform($c, sector('n', 0, rw => $DSYNC))", "n"),
        ("perform($c, sector('n', 0)); submit($c, $sync)", "n"),
        ("submit($c, iocb(sector('n', 0)), $sync)", "no"),
    ] {
        let found = String::from_iter(after_power_loss(script));
        assert_eq!(found, expected, "{script}");
    }
}

#[test]
fn requests_outlive_their_descriptor_context_and_program() {
    for end in ["call(207, $c)", "POSIX::_exit(0)", "exec 'true'"] {
        let child = format!(
            "submit($c = setup(8), map {{ iocb(sector('a', 512 * $_)) }} 0..3); call(3, $f); {end}"
        );
        let script = format!(
            "{DIRECT} unless (fork) {{ {child}; show letters; POSIX::_exit(0) }} wait; show letters"
        );
        let lines = emulated_results(&with_aio(&script));
        assert_eq!(
            BTreeSet::from_iter(lines),
            ["aaaa".to_owned()].into(),
            "{end}"
        );
    }
}

#[test]
fn an_event_has_the_error_of_the_file_system() {
    let script = r#"show perform($c, sector('a', @$_)) for [1], [0, length => 1], [0, rw => $NOWAIT], [0, rw => $NOWAIT, fd => file('f', O_RDWR)], [0];
        $results{(perform($c, sector('a', 0, rw => $NOWAIT)))[0]} = 1 for 1..50; show sort keys %results"#;
    let (mut disk, program) = (empty_disk(), with_aio(&format!("{DIRECT} {script}")));
    assert_eq!(
        results_on(&mut disk, &program).join(" "),
        "1=EINVAL 1=EINVAL 1=EAGAIN 1=ENOTSUP 1=512 1=512 1=EAGAIN"
    );
    disk.0.set_full(true);
    let program = with_aio(&format!("{DIRECT} show perform($c, sector('a', 8192))"));
    assert_eq!(results_on(&mut disk, &program), ["1=ENOSPC"]);
}

#[test]
fn what_is_not_emulated_is_named() {
    let script = "$c = setup(1); perform($c, op => $POLL); perform($c, op => $PWRITE, fd => fileno TO); setup(1) for 1..256";
    let (_, _, gaps) = boot_with_gaps(&mut empty_disk(), 0, &with_aio(script));
    for name in [
        "`IOCB_CMD_POLL`",
        "AIO on a pipe",
        "more than 256 AIO contexts",
    ] {
        assert!(gaps.iter().any(|it| it.contains(name)), "{name}: {gaps:?}");
    }
}
