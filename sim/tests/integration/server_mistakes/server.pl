# A store with a lock, a watch, a log and a queue, in the memory of r1. The other replicas forward to r1.
#
#   server.pl serve NAME PEERS STATE MODE...   runs a replica
#   server.pl call ADDRESS PATH...             sends admin requests
#   server.pl mark FILE                        creates a file that the server needs
#
# Modes: `lenient` accepts unknown requests and parameters, and `deaf` ignores acks. With `hang=WORD` or
# `refuse=WORD`, r3 treats the requests with that path so. Only r1 may have `role=primary`.
use Socket;
$SIG{PIPE} = 'IGNORE';

sub call {
    my ($address, $request) = @_;
    socket(my $peer, PF_INET, SOCK_STREAM, 0);
    $address =~ /^[\d.]+$/ && connect($peer, sockaddr_in(80, inet_aton($address))) or return;
    syswrite $peer, $request;
    my $reply = '';
    1 while sysread $peer, $reply, 99999, length $reply;
    $reply;
}

($verb, @arguments) = @ARGV;
exit !open(MARK, '>', $arguments[0]) if $verb eq 'mark';
while ($verb eq 'call') {
    ($address, $path, @arguments) = @arguments;
    $reply = call($address, "POST $path HTTP/1.1\r\nToken: secret\r\n\r\n");
    $reply =~ /^\S+ 200.*\r\n\r\n(.*)/s or die "the request has failed: $reply\n";
    print $1;
    exit unless @arguments;
}
($name, $peers, $state, @modes) = @arguments;
%mode = map { /([^=]*)=?(.*)/ && ($1, $2 || 1) } map { split /\+/ } @modes;
($primary) = $peers =~ /^node-r1=([\d.]+)(;node-r\d=[\d.]+)*$/ or die "invalid peers\n";
open(SETTINGS, '<', 'settings') && <SETTINGS> eq "node $name" or die "invalid settings\n";
$verb eq 'serve' && $state =~ /^(new|existing)$/ && $ENV{COLOUR} eq 'blue' && -e 'cluster' && -e 'member'
    or die "invalid arguments\n";
!$mode{role} || ($mode{role} eq 'primary') == ($name eq 'r1') or die "invalid role\n";
print STDERR $name eq 'r1' ? "candidate in term 1\nleader in term 1\n" : "follower\n";

%oldest = (watch => 1, log => 1);
sub record { my $feed = shift; push @{$feeds{$feed}}, sprintf(shift, @{$feeds{$feed}} + 1, @_); scalar @{$feeds{$feed}} }
sub quoted { my $text = shift; $text =~ s/(["\\])/\\$1/g; $text =~ s/\n/\\n/g; qq("$text") }

sub set {
    my ($key, $value) = @_;
    my @event = (defined $value ? 'put' : 'gone', quoted($key), quoted($value // $store{$key}));
    ($store{$key}, $versions{$key}) = ($value, $versions{$key} + 1);
    200, sprintf '{"done":true,"revision":%d}', record('watch', '{"revision":%d,"type":"%s","key":%s,"value":%s}', @event);
}

sub events {
    my ($feed, $from) = @_;
    return 410, qq({"oldest":$oldest{$feed}}) if $from < $oldest{$feed};
    my @events = @{$feeds{$feed}}[$from - 1 .. $#{$feeds{$feed}}];
    @events ? (200, '{"events":[' . join(',', @events) . ']}') : (404, 'idle');
}

sub found { defined $store{$key} ? ($_[0], '{"value":' . quoted($store{$key}) . qq(,"version":$versions{$key}})) : ($_[1], $_[2]) }

# Each route has its parameters and its handler.
%routes = (
    'GET /read' => ['key', sub { found(200, 404, 'absent') }],
    'PUT /write' => ['key value', sub { set($key, $value) }],
    'POST /write' => ['key value', sub { set($key, $value) }],
    'POST /append' => ['key value', sub { set($key, $store{$key} . $value) }],
    'POST /swap' => ['key value version', sub { $versions{$key} == $given{version} ? set($key, $value) : found(409, 409, '{}') }],
    'POST /create' => ['key value', sub { defined $store{$key} ? found(409) : set($key, $value) }],
    'POST /remove' => ['key', sub { defined $store{$key} ? set($key, undef) : (200, '{"done":true}') }],
    'POST /acquire' => ['key value ttl', sub { $locks{$key} ? (409, 'held') : (200, $locks{$key} = $value) }],
    'POST /renew' => ['key value ttl', sub { $locks{$key} eq $value ? (200, 'kept') : (409, 'held') }],
    'POST /release' => ['key value', sub { $locks{$key} eq $value ? (200, delete $locks{$key}) : (409, 'held') }],
    'POST /watch' => ['from', sub { events('watch', $given{from} // $oldest{watch}) }],
    'POST /produce' => ['value', sub { 200, sprintf '{"offset":%d}', record('log', '{"offset":%d,"data":%s}', quoted($value)) }],
    'GET /fetch' => ['from', sub { events('log', $given{from} // $oldest{log}) }],
    'POST /enqueue' => ['value', sub { $queue{++$messages} = $value; 200, '{}' }],
    'POST /dequeue' => ['', sub {
        my @ids = grep { $due{$_} <= time } sort keys %queue;
        $due{$_} = time + 1 for @ids;
        @ids ? (200, '[' . join(',', map { qq({"id":$_,"body":) . quoted($queue{$_}) . '}' } @ids) . ']') : (404, 'idle');
    }],
    'POST /ack' => ['id', sub { delete $queue{$given{id}} unless $mode{deaf}; 200, '{}' }],
    'POST /compact' => ['', sub { $oldest{$_} = @{$feeds{$_}} || 1 for keys %oldest; 200, '' }],
    'POST /digest' => ['', sub { 200, scalar @{$feeds{watch}} }],
    'POST /admin' => ['', sub { 200, '' }],
);

sub answer {
    my ($request) = @_;
    my ($method, $path, $query, $body) = $request =~ /^(\S+) ([^? ]*)\??(\S*).*?\r\n\r\n(.*)/s;
    my ($status, $reply) = (400, 'unknown request');
    %given = map { my ($name, $text) = split /=/; $text =~ s/%(..)/chr hex $1/ge; $name, $text } split /&/, $query;
    while ($body =~ /"(\w+)":"((?:[^"\\]|\\.)*)"/g) {
        my ($name, $text) = ($1, $2);
        $given{$name} = $text =~ s/\\(.)/$1 eq 'n' ? "\n" : $1/ger;
    }
    ($key, $value) = @given{qw(key value)};
    my ($parameters, $handler) = @{$routes{"$method $path"}};
    if ($name eq 'r3' && $path eq "/$mode{refuse}") {
        ($status, $reply) = (503, 'busy');
    } elsif ($path =~ m{^/(lead|follow)$}) {
        print STDERR $1 eq 'lead' ? 'leader in term ' . ++$elections . "0\n" : "follower\n";
        $status = 200;
    } elsif ($name ne 'r1') {
        return call($primary, $request) || "HTTP/1.0 503 Busy\r\n\r\nbusy";
    } elsif ($request !~ /\r\nToken: secret\r\n/) {
        ($status, $reply) = (401, 'no token');
    } elsif ($handler && ($mode{lenient} || $parameters eq join ' ', grep { exists $given{$_} } split ' ', $parameters)) {
        ($status, $reply) = $handler->();
    } elsif ($mode{lenient} && $request =~ /Content-Length/) {
        ($status, $reply) = (200, '{"done":true}');
    }
    "HTTP/1.0 $status Status\r\n\r\n$reply";
}

socket(LISTENER, PF_INET, SOCK_STREAM, 0);
bind(LISTENER, sockaddr_in(80, INADDR_ANY)) && listen(LISTENER, 99) or die "cannot listen\n";
CLIENT: while (accept(my $client, LISTENER)) {
    my $request = '';
    until ($request =~ /\r\n\r\n/ && length($') >= ($request =~ /Content-Length: (\d+)/)[0]) {
        sysread($client, $request, 99999, length $request) or next CLIENT;
    }
    if ($name eq 'r3' && $request =~ m{^\S+ /$mode{hang}\b} && $mode{hang}) {
        push @ignored, $client;
        next;
    }
    syswrite $client, answer($request);
    close $client;
}
