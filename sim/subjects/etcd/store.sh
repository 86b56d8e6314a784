#!/bin/sh
# Usage: store.sh compact|digest ADDRESS
set -eu
state=$(etcdctl --endpoints "$2:2379" get "" --prefix --consistency s --write-out fields)
case $1 in
  compact) exec etcdctl --endpoints "$2:2379" compact "$(echo "$state" | sed -n 's/^"Revision" : //p')" ;;
  # The rest is the revision of the store, and each key with its value and its revisions.
  digest) echo "$state" | sed '/^"MemberID"/d; /^"RaftTerm"/d' ;;
esac
