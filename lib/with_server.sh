#!/bin/sh
# Runs a command beside a new server, whose URL it gets in KVSTORE_TEST_URL.
set -eu
program=$(command -v "${KVSTORE_BIN:-kvstore}") || {
    echo "the tests need the server: run ./dev build, or name it in KVSTORE_BIN" >&2
    exit 1
}
folder=$(mktemp -d)
: >"$folder/log"
any=127.0.0.1:0
env -i "$program" server --data-dir "$folder/data" --durability memory --cores 1 \
    --grpc-addr $any --http-addr $any --resp-addr $any --peer-addr $any >"$folder/log" 2>&1 &
server=$!
trap 'kill $server || true; wait; rm -rf "$folder"' EXIT
trap 'exit 1' INT TERM

for _ in $(seq 600); do
    address=$(awk '$1 == "grpc" {print $2}' "$folder/log")
    if [ -n "$address" ]; then
        KVSTORE_TEST_URL="kvstore://$address?timeout=30s" "$@"
        exit
    fi
    kill -0 $server || break
    sleep 0.1
done
echo "the server did not start:" | cat - "$folder/log" >&2
exit 1
