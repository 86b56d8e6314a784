# A key-value server for RESP clients. It keeps nothing across a restart.
use IO::Socket::INET;
my $listener = IO::Socket::INET->new(LocalPort => 80, Listen => 9);
my %values;
while (my $client = $listener->accept) {
    sysread($client, $_, 99999);
    my (undef, undef, $command, undef, $key, undef, $value) = split /\r\n/;
    $values{$key} = $value if $command eq "SET";
    $value = $values{$key};
    print $client $command eq "SET" ? "+OK\r\n" : defined $value ? "\$" . length($value) . "\r\n$value\r\n" : "\$-1\r\n";
    close $client;
}
