<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="synod" tests="1" failures="1" errors="0" time="0.694">
  <testsuite name="synod" tests="1" failures="1" errors="0" time="0.694">
    <properties><property name="verdict" value="failed"/></properties>
    <testcase classname="synod" name="restart" time="0.694">
      <failure type="linearizability" message="the history of key k0 is not linearizable: an operation observed a stale value">
linearizability in 2 of 3 runs: the history of key k0 is not linearizable: an operation observed a stale value
synod --server server.toml replay results/failures/linearizability-8b71507e/repro.toml
</failure>
    </testcase>
  </testsuite>
</testsuites>
