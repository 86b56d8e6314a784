# Helpers for the tests of Linux AIO. A result is a number, or the name of an error.
use Fcntl;
use POSIX ();
($PREAD, $PWRITE, $FSYNC, $FDSYNC, $POLL, $PREADV, $PWRITEV) = (0, 1, 2, 3, 5, 7, 8);
($DSYNC, $NOWAIT, $APPEND, $DIRECT) = (2, 8, 16, 0x4000);

sub name { local $! = shift; (sort grep { $!{$_} } keys %!)[0] }
sub call { my ($number, @arguments) = @_; my $result = syscall $number, @arguments; $result < 0 ? name($! + 0) : $result }
sub peek { unpack "P$_[1]", pack 'Q', $_[0] }

# Returns the address of a copy of some bytes, at the start of a page.
sub place {
    my ($bytes) = @_;
    my $address = call(9, 0, length($bytes) + 1, 3, 0x22, -1, 0);
    poke($address, $bytes);
    $address;
}

sub poke {
    pipe FROM, TO unless defined fileno TO;
    syswrite TO, $_[1];
    call(0, fileno FROM, $_[0], length $_[1]);
}

# Returns the descriptor of a file that stays open.
sub file { sysopen my $file, $_[0], $_[1] | O_CREAT or die "$_[0]: $!"; push @files, $file; fileno $file }

sub setup { my $at = place(pack 'Q', 0); call(206, $_[0], $at) || unpack 'Q', peek($at, 8) }

sub iocb {
    my %it = @_;
    place(pack 'QLlSsLQQqQLL', map { $it{$_} // 0 } qw(data key rw op priority fd buffer length offset reserved flags eventfd));
}

sub submit { my $context = shift; call(209, $context, scalar @_, place(pack 'Q*', @_)) }

# Returns each event as `data=result`.
sub events {
    my ($context, $least, $most, @timeout) = @_;
    my $at = place("\0" x (32 * 200));
    my $count = call(208, $context, $least, $most, $at, @timeout ? place(pack 'qq', @timeout) : 0);
    return $count if $count =~ /E/;
    map { my ($data, $result) = unpack 'Qx8q', peek($at + 32 * $_, 32); "$data=" . ($result < 0 ? name(-$result) : $result) } 0 .. $count - 1;
}

# Performs one request. Returns its event, or the error of its submission.
sub perform { my $context = shift; my $count = submit($context, iocb(@_)); $count eq 1 ? events($context, 1, 1) : $count }
