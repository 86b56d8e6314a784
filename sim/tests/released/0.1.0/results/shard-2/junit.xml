<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="synod" tests="1" failures="0" errors="0" time="0.035">
  <testsuite name="synod" tests="1" failures="0" errors="0" time="0.035">
    <testcase classname="synod" name="safety/weather-3" time="0.035"/>
  </testsuite>
</testsuites>
