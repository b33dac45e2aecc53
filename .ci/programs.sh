# The programs that the tests need, and how .ci/run installs them.

# The commit of the previous release, 0.5.0, which the tests upgrade from and downgrade to.
previous_release=2491d3a1

# The S3 server that the backup tests run.
versitygw=github.com/versity/versitygw/cmd/versitygw@v1.8.0

# Each row has a package of Debian 12, and a command that succeeds if it is installed. A version leaves Debian's
# revision open, because a security update removes the previous one from the archive. Such updates also change the
# versions of Chromium and Node.js, so those have none.
packages='redis-server=5:7.0.15-* hash redis-server
redis-tools=5:7.0.15-*  hash redis-cli redis-benchmark
iproute2=6.1.0-*        hash ip
iptables=1.8.9-*        hash iptables
nftables=1.0.6-*        hash nft
strace=6.1-*            hash strace
lua5.1=5.1.5-*          hash lua5.1
prometheus=2.42.0+*     hash promtool
keepalived=1:2.2.7-*    hash keepalived
haproxy=2.6.12-*        hash haproxy
chromium                hash chromium
python3-redis=4.3.4-*   /usr/bin/python3 -c "import redis"
python3-celery=5.2.6-*  /usr/bin/python3 -c "import celery"'

# docs/clients.md is written for these versions, so they are installed only on Debian 12.
client_libraries='nodejs test -x /usr/bin/node
node-redis=4.5.1+*      test -d /usr/share/nodejs/redis
ruby-redis=4.8.0-*      /usr/bin/ruby -r redis -e 1
php-cli=2:8.2+*         test -x /usr/bin/php
php-redis=5.3.7+*       /usr/bin/php --ri redis'

cache=${XDG_CACHE_HOME:-~/.cache}
versitygw_dir=$cache/holdfast-tools/versitygw-${versitygw#*@}
previous_program=$cache/holdfast-releases/$previous_release

# Prints the packages to install. Other distributions than Debian 12 get their own versions.
missing_packages() {
  local package probe
  if grep -qx VERSION_CODENAME=bookworm /etc/os-release; then
    printf '%s\n' "$packages" "$client_libraries"
  else
    sed 's/=[^ ]*//' <<<"$packages"
  fi | while read -r package probe; do
    eval "$probe" &>/dev/null || echo "$package"
  done
}

install_packages() (
  mapfile -t missing < <(missing_packages)
  ((${#missing[@]})) || exit 0
  echo "installing ${missing[*]}"
  [[ $EUID == 0 ]] && hash apt-get || { echo "that needs root and apt-get" >&2 && exit 1; }
  policy=/usr/sbin/policy-rc.d # keeps Debian from starting the packages' services
  if [[ ! -e $policy ]]; then
    trap 'rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' >"$policy" && chmod +x "$policy"
  fi
  apt-get update -qq || echo "apt-get update failed; using the existing package lists"
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"
)

# The tests need no fast server, so its own packages are compiled without optimization. Its standard library is the
# one that all other builds use.
install_versitygw() {
  [[ ! -x $versitygw_dir/versitygw ]] || return 0
  echo "installing $versitygw"
  GOBIN=$versitygw_dir.new go install -ldflags='-s -w' -gcflags='all=-N -l -dwarf=false' -gcflags=std=-dwarf=false "$versitygw" &&
    mv -T "$versitygw_dir.new" "$versitygw_dir"
}

# This needs the repository's history.
build_previous_release() {
  [[ ! -x $previous_program ]] || return 0
  echo "building release $previous_release"
  mkdir -p "$previous_program.src" && git archive "$previous_release" | tar -x -C "$previous_program.src" &&
    go build -C "$previous_program.src" -buildvcs=false -ldflags=-w -o "$previous_program.new" ./cmd/holdfast &&
    mv "$previous_program.new" "$previous_program"
}

export PATH=$versitygw_dir:$PATH HOLDFAST_RELEASED=${HOLDFAST_RELEASED:-$previous_program}
