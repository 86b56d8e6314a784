#!/bin/sh
# Usage: member.sh add|remove|transfer NAME ADDRESS ENDPOINT
# etcdctl names members by id, and refuses a change that it has already made.
set -eu
endpoint="http://$4:2379"
url="http://$3:2380"

# `move-leader` of etcdctl 3.4 fails if ETCDCTL_ENDPOINTS is set.
ctl() { etcdctl --endpoints "$endpoint" "$@"; }

# The member list is local, so a linearizable read brings it up to date.
ctl get any-key
members=$(ctl member list)
id=$(echo "$members" | sed -n "s|,.* $url,.*||p")
case $1 in
  add) [ -n "$id" ] || ctl member add "$2" --peer-urls "$url" ;;
  remove) [ -z "$id" ] || ctl member remove "$id" ;;
  transfer) ctl move-leader "$id" ;;
esac
