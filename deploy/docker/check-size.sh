#!/bin/sh
# Fails if the image's files have grown too large: check-size.sh FOLDER.
set -eu
megabytes_max=70
megabytes=$(du --summarize --apparent-size --block-size=MB "$1" | cut -dM -f1)
echo "the image holds $megabytes MB of at most $megabytes_max MB"
[ "$megabytes" -le "$megabytes_max" ]
