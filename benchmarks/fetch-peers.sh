#!/usr/bin/env bash
# Unpacks Debian 13's builds of the compared systems into DIR/bin: benchmarks/fetch-peers.sh DIR
# It uses this machine's Debian mirror and keyring with a private apt state, so it needs no root and installs nothing.
set -euo pipefail
suite=trixie
packages=(etcd-server etcd-client nats-server valkey-server time)
programs=(etcd etcdctl nats-server valkey-server time)

# shellcheck source=/dev/null
mirror=$(. /etc/os-release && apt-get indextargets --no-release-info --format '$(REPO_URI)' \
    "Release: $VERSION_CODENAME" 'Component: main' | sed -n 1p)
[[ $mirror ]] || { echo "apt has no Debian mirror in its sources." >&2 && exit 3; }

mkdir -p "$1"
cd "$1"
rm -rf apt files
mkdir -p apt/lists/partial apt/archives/partial apt/empty apt/bin
echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $suite main" > apt/sources.list
cat > apt/apt.conf <<END
Dir::Etc { SourceList "$PWD/apt/sources.list"; SourceParts "$PWD/apt/empty"; PreferencesParts "$PWD/apt/empty"; };
Dir::State "$PWD/apt";
Dir::State::status "/dev/null";
Dir::Cache "$PWD/apt";
Acquire::Languages "none";
#clear APT::Update;
#clear Acquire::IndexTargets::deb::DEP-11;
END
apt-get -c apt/apt.conf -qq update --error-on=any
apt-get -c apt/apt.conf -qq install --download-only --no-install-recommends "${packages[@]}"
for package in apt/archives/*.deb; do dpkg -x "$package" files; done

libraries=$(echo "$PWD"/files/usr/lib/*-linux-gnu)
for name in "${programs[@]}"; do
    program=$(PATH=$PWD/files/usr/bin:$PWD/files/usr/sbin type -P "$name")
    if [[ $(ldd "$program" 2>&1) == *"not found"* ]]; then
        # It needs newer libraries than this system has, so it gets those of its own release.
        printf '#!/bin/sh\nexec "%s" --library-path "%s" "%s" "$@"\n' \
            "$(echo "$libraries"/ld-linux*)" "$libraries" "$program" > "apt/bin/$name"
        chmod +x "apt/bin/$name"
    else
        ln -s "$program" "apt/bin/$name"
    fi
done

# Only a complete set gets this name.
rm -rf bin
mv apt/bin bin
rm -rf apt
