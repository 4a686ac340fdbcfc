#!/bin/sh
# Lays out the files of the connector's image: kafka-rootfs.sh BUILD_FOLDER FOLDER.
set -eu
built=$1
root=$2

install -D -m 755 "$built/kvstore-kafka" "$root/usr/bin/kvstore-kafka"
install -D -m 644 "$built/NOTICE" "$root/usr/share/doc/kvstore-kafka/copyright"
for file in /etc/ssl/certs/ca-certificates.crt /usr/share/doc/ca-certificates/copyright; do
    install -D -m 644 "$file" "$root$file"
done
