#!/bin/sh
# Lays out what the image holds: rootfs.sh PROGRAM FOLDER. The program under its names, the
# libraries that it needs with their licences, the public certificate authorities, one user
# without rights, and where data goes.
set -eu
program=$1
root=$2
user=65532

# Adds a package's licence, and its version where image scanners look for it.
credit() {
    mkdir -p "$root/usr/share/doc/$1" "$root/var/lib/dpkg/status.d"
    dpkg-query --status "$1" >"$root/var/lib/dpkg/status.d/$1"
    if [ -e "/usr/share/doc/$1/copyright" ]; then
        cp -L "/usr/share/doc/$1/copyright" "$root/usr/share/doc/$1/"
    fi
}

mkdir -p "$root/usr/bin" "$root/etc" "$root/var/lib/kvstore" "$root/tmp" "$root/lib64"
install -m 755 "$program" "$root/usr/bin/kvstore"
strip --remove-section=.comment "$root/usr/bin/kvstore"
ln -sf kvstore "$root/usr/bin/kvstore-cli"

# Debian's libraries come first: another compiler's libstdc++ lies where the image's loader does not look.
system=/lib/$(uname -m)-linux-gnu
# "name => /path (address)", and the loader, which has its path alone.
LD_LIBRARY_PATH=$system ldd "$program" | awk '$2 == "=>" && $3 ~ /^\// {print $3} $1 ~ /^\// {print $1}' | while read -r library; do
    mkdir -p "$root$(dirname "$library")"
    cp -L "$library" "$root$library"
    # Debian's packages own what is in /usr/lib now under its older name.
    file=$(readlink -f "$library")
    owner=$(dpkg -S "$file" 2>/dev/null || dpkg -S "${file#/usr}" 2>/dev/null || true)
    package=$(echo "$owner" | head -n 1 | cut -d: -f1)
    if [ -n "$package" ]; then
        credit "$package"
    fi
done

# Lua, Unicode data and the console's React are inside the program, so ldd misses them.
for package in liblua5.1-0-dev lua-bitop-dev lua-cjson-dev unicode-data node-react node-react-dom node-scheduler; do
    credit "$package"
done

# For S3, key services and token issuers. OpenSSL looks in /usr/lib/ssl.
install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/ca-certificates.crt"
mkdir -p "$root/usr/lib/ssl"
ln -sf /etc/ssl/certs/ca-certificates.crt "$root/usr/lib/ssl/cert.pem"
credit ca-certificates
cp -L /etc/os-release /etc/debian_version "$root/etc/"
install -D -m 644 "$(dirname "$0")/../../LICENSE" "$root/usr/share/doc/kvstore/copyright"

echo "kvstore:x:$user:$user:kvstore:/var/lib/kvstore:/nonexistent" >"$root/etc/passwd"
echo "kvstore:x:$user:" >"$root/etc/group"
echo "hosts: files dns" >"$root/etc/nsswitch.conf"
chmod 1777 "$root/tmp"
chown -R "$user:$user" "$root/var/lib/kvstore"
chmod 750 "$root/var/lib/kvstore"
