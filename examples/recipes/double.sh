size=$(kvstore get -e size) || exit
kvstore txn --all-or-nothing > /dev/null <<END
mod("locks/size") = $KVSTORE_LOCK_TOKEN

put size $((size * 2))
END
