#!/usr/bin/env bash
# Starts three Vault servers on this machine, and kills the active one while it rotates the encryption key.
# Needs vault, curl and jq. The window is narrow, so repeat it until it reports sealed standbys.
set -eu
cd "$(mktemp -d)"
trap 'jobs -p | xargs -r kill -9 2>/dev/null; rm -rf "$PWD"' EXIT
api() { curl -sf -H "X-Vault-Token: ${token:-}" "http://127.0.0.1:1820$1/v1/sys/$2" "${@:3}"; }

for n in 1 2 3; do
  mkdir $n
  cat >$n.hcl <<END
disable_mlock = true
api_addr = "http://127.0.0.1:1820$n"
cluster_addr = "https://127.0.0.1:1830$n"
storage "raft" {
  path = "$n"
  performance_multiplier = 1
}
listener "tcp" {
  address = "127.0.0.1:1820$n"
  cluster_address = "127.0.0.1:1830$n"
  tls_disable = true
}
END
  vault server -config $n.hcl >$n.log 2>&1 &
  pids[n]=$!
  api $n seal-status --retry 20 --retry-delay 1 --retry-connrefused >/dev/null
done

api 1 init -d '{"secret_shares":1,"secret_threshold":1}' >init.json
token=$(jq -r .root_token init.json)
key=$(jq '{key: .keys[0]}' init.json)
api 1 unseal -d "$key" >/dev/null
until api 1 health >/dev/null; do sleep 0.2; done
for n in 2 3; do
  api $n storage/raft/join -d '{"leader_api_addr":"http://127.0.0.1:18201"}' >/dev/null
  api $n unseal -d "$key" >/dev/null
done
until api 1 storage/raft/configuration | jq -e '[.data.config.servers[].voter] == [true, true, true]' >/dev/null; do sleep 1; done

api 1 'rotate?[1-10000]' -X POST --fail-early &
sleep 0.5
kill -9 "${pids[1]}"
sleep 15
for n in 2 3; do
  echo "standby $n: sealed=$(api $n seal-status | jq .sealed) $(grep -om 1 'error performing key upgrades.*' $n.log)"
done
