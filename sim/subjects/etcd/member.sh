#!/bin/sh
# Usage: member.sh add|remove|transfer NAME ADDRESS ENDPOINT
# etcdctl names members by id, and refuses a change that it has already made.
set -eu
export ETCDCTL_ENDPOINTS="http://$4:2379"
url="http://$3:2380"

# The member list is local, so a linearizable read brings it up to date.
etcdctl get any-key
members=$(etcdctl member list)
id=$(echo "$members" | sed -n "s|,.* $url,.*||p")
case $1 in
  add) [ -n "$id" ] || etcdctl member add "$2" --peer-urls "$url" ;;
  remove) [ -z "$id" ] || etcdctl member remove "$id" ;;
  transfer) etcdctl move-leader "$id" ;;
esac
