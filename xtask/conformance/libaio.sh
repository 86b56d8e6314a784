#!/bin/sh
# Runs cases of libaio's harness, and reports them as Go does. Without a case, it lists them.
#
#   libaio.sh HARNESS [CASE...]
set -eu
harness=$1
shift
# Cases 8 and 10 need mounts, and 23 needs `splice`. Cases 11 and 18 repeat their requests for minutes.
[ $# -gt 0 ] || printf '%s\n' 2 3 4 5 6 7 12 13 14 15 16 17 19 20 21 22
for case in "$@"; do
  folder=$(mktemp -d -p .)
  status=0
  (
    cd "$folder"
    mkdir testdir
    for file in rofile wofile rwfile; do echo test >"testdir/$file"; done
    chmod 400 testdir/rofile
    chmod 200 testdir/wofile
    exec "$harness/cases/$case.p"
  ) || status=$?
  rm -rf "$folder"
  case $status in
    0) echo "--- PASS: $case" ;;
    3) echo "--- SKIP: $case" ;;
    *) echo "--- FAIL: $case" ;;
  esac
done
