#!/bin/bash
# Runs the programs of cnode/examples/cluster, from the folder `build`. The client counts without a
# pause while each node in turn is killed and started again. No count may be skipped or repeated.
set -euo pipefail
ringnode=$1
export RELEASE_COOKIE="cookie_$$"
names=("a_$$@127.0.0.1" "b_$$@127.0.0.1" "c_$$@127.0.0.1")
pids=()
trap 'touch stop; kill -KILL "${pids[@]}" 2>/dev/null || true' EXIT

start() {
  build/node "${names[$1]}" "${names[$1 - 1]}" "${names[$1 - 2]}" &
  pids[$1]=$!
}

await() {
  until "$@" >/dev/null 2>&1; do
    kill -0 "$client"
    sleep 0.1
  done
}

has_counted() { [ "$(wc -l <counts)" -ge "$1" ]; }
await_progress() { await has_counted $(($(wc -l <counts) + 20)); }

# It stays a little ahead of the client, so that the kills hit open calls.
words() {
  local written=0
  until [ -e stop ]; do
    if has_counted $((written - 30)); then
      printf '%s\n' {a..t}
      written=$((written + 20))
    else
      sleep 0.02
    fi
  done
}

: >counts
for node in 0 1 2; do start $node; done
words | tee words | build/client "${names[@]}" >>counts &
client=$!
pids[3]=$client
for node in 0 1 2; do
  for name in "${names[@]}"; do await "$ringnode" ready --name "$name"; done
  await_progress
  kill -KILL "${pids[node]}"
  wait "${pids[node]}" || true
  await_progress
  [ $node = 2 ] || start $node
done
touch stop
wait "$client"
unset 'pids[2]' 'pids[3]'
awk '{ print $1, ++count[$1] }' words | cmp - counts
echo "$(wc -l <counts) calls have counted once"
