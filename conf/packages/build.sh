#!/bin/bash
# Builds the packages of this checkout in the folder DIR: .deb, .rpm and .tar.gz, for amd64 and arm64.
#
#   conf/packages/build.sh DIR
#
# It needs Go and, the first time, a Go module proxy. The same commit and Go version give the same files.
set -euo pipefail
out=$(realpath -m "${1:?usage: conf/packages/build.sh DIR}")
cd "$(dirname "$0")/../.."
nfpm=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
TREE=$scratch/tree # what nfpm.yaml packs
export SOURCE_DATE_EPOCH TREE VERSION ARCH

# program ARCH FILE
program() { CGO_ENABLED=0 GOARCH=$1 go build -buildvcs=true -trimpath -ldflags="-s -w" -o "$2" ./cmd/holdfast; }

program "$(go env GOHOSTARCH)" "$scratch/holdfast"
conf/packages/tree.sh "$scratch/holdfast" "$TREE"
read -r _ _ VERSION _ < <("$scratch/holdfast" version)

mkdir -p "$out"
for ARCH in amd64 arm64; do
  program "$ARCH" "$TREE/usr/bin/holdfast"
  find "$TREE" -exec touch --no-dereference --date="@$SOURCE_DATE_EPOCH" {} +
  for format in deb rpm; do
    go run "$nfpm" package --config conf/packages/nfpm.yaml --packager "$format" --target "$out"
  done
  name=holdfast_${VERSION}_$ARCH
  # The flag S keeps the transformation away from the targets of symbolic links.
  tar --create --directory="$TREE" --transform="s,^\.,$name,S" --sort=name --owner=0 --group=0 --numeric-owner . |
    gzip --no-name >"$out/$name.tar.gz"
  echo "created package: $out/$name.tar.gz"
done
