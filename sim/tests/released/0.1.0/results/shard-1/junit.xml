<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="synod" tests="1" failures="1" errors="0" time="0.085">
  <testsuite name="synod" tests="1" failures="1" errors="0" time="0.085">
    <testcase classname="synod" name="safety/weather-3" time="0.085">
      <failure type="ghost" message="r1 votes in slot 99 at 1.r2, below its promise 2.r1">
ghost in 1 of 2 runs: r1 votes in slot 99 at 1.r2, below its promise 2.r1
synod replay shard-1/failures/ghost-ac9bf19c/repro.toml
</failure>
    </testcase>
  </testsuite>
</testsuites>
