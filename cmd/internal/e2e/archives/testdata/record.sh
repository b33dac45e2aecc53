#!/bin/bash
# Usage: record.sh PROGRAM COMMIT
#
# Writes COMMIT-killed.tar.gz with a release's program: see README.md. It needs root, for a network of its own.
set -euo pipefail
[[ ${ISOLATED-} ]] || ISOLATED=yes exec unshare --net "$0" "$@"
ip link set lo up

program=$(realpath "$1") archive=$PWD/$2-killed.tar.gz
dir=$(mktemp -d /var/tmp/sample.XXXX) && cd "$dir"
trap 'kill $(jobs -p) 2>/dev/null || true; wait; rm -rf "$dir"' EXIT
(umask 077 && echo sample >password)

# cli MACHINE PORT COMMAND...
cli() { "$program" cli -h "127.0.1.$1" -p "$2" -a sample "${@:3}"; }
tool() { HOLDFAST_PASSWORD=sample "$program" "$@" --sentinel 127.0.1.1:26379; }
publish() { cli 1 6380 publish channel "$(printf '%1000s' message)"; }

for i in 1 2 3; do
  "$program" serve --peers 127.0.1.1,127.0.1.2,127.0.1.3 --address "127.0.1.$i" --dir "$dir/machines/$i" \
    --password-file "$dir/password" &>"$i.log" &
  machines[i]=$!
done
tool status --wait 1m

cli 1 6380 set s text
cli 1 6380 hset h a 1 b 2
cli 1 6380 hpexpireat h 4102444800000 fields 1 a
cli 1 6380 acl setuser app on '>other' '~*' +@all
cli 1 6380 config set slowlog-max-len 77
for i in 1 2 3; do # the masked line
  cli "$i" 6379 config set availability-zone "z$i"
  cli "$i" 6379 config rewrite
done

# Messages come before and after two changes of the master, each of which puts a position into the append-only files.
for master in 2 1; do
  publish
  tool switchover --to "127.0.1.$master"
  tool status --wait 1m
done
publish
cli 1 6380 set after failover
sleep 2 # for the append-only files

cli 3 6379 info replication | tr -d '\r' | sed -n 's/^master_repl_offset://p' >machines/offset
kill -STOP "${machines[3]}" # or it would restart its node
kill -KILL $(cat /proc/"${machines[3]}"/task/*/children) "${machines[3]}"
kill "${machines[1]}" "${machines[2]}"
wait
tar -czf "$archive" machines
