#!/bin/sh
# Builds the release files in bin/dist. Run it through `make dist`.
# RELEASE defaults to the chart's version. One such as v1.2.3 replaces it; any other becomes a prerelease of it.
# DIST_CGO=1 DIST_TRIMPATH=false reuses the build cache of `go test` for a quick trial on the host platform.
set -eu
nfpm=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1
out=$PWD/bin/dist
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
umask 022

VERSION=${RELEASE#v}
case $VERSION in
  [0-9]*.[0-9]*.[0-9]*) ;;
  *) VERSION=$CHART_VERSION-g$RELEASE ;;
esac
export VERSION

# archive FILE DIRECTORY packs a directory of the stage, without the builder's user id.
archive() { COPYFILE_DISABLE=1 tar --owner=0 --group=0 --numeric-owner -czf "$out/$1" -C "$stage" "$2"; }

rm -rf "$out"
mkdir -p "$out"
GOBIN=$stage go install $nfpm
cp deploy/release/nfpm.yaml deploy/release/deb-*.sh "$stage"
for unit in ballast.service ballast-watchdog.service ballast-watchdog.timer; do
  sed 's#/usr/local/bin/#/usr/bin/#' "deploy/systemd/$unit" >"$stage/$unit"
done

# appVersion is the default image tag, so it matches `make image`.
cp -R deploy/chart "$stage/ballast"
sed -e "s/^version: .*/version: $VERSION/" -e "s/^appVersion: .*/appVersion: \"$RELEASE\"/" deploy/chart/Chart.yaml \
  >"$stage/ballast/Chart.yaml"
archive "ballast-$VERSION.tgz" ballast


for platform in ${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64}; do
  os=${platform%/*} arch=${platform#*/}
  name=ballast_${VERSION}_${os}_$arch
  echo "building $name"
  mkdir -p "$stage/$name/deploy"
  CGO_ENABLED=${DIST_CGO:-0} GOOS=$os GOARCH=$arch go build -trimpath="${DIST_TRIMPATH:-true}" \
    -ldflags "-s -w -X main.version=$RELEASE" -o "$stage/$name/ballast" ./cmd/ballast
  cp LICENSE "$stage/$name"
  cp -R "$stage/ballast" "$stage/$name/deploy/chart"
  cp -R deploy/kubernetes deploy/monitoring deploy/systemd "$stage/$name/deploy" # where the manual links to them
  deploy/release/manual.sh "$stage/$name"
  archive "$name.tar.gz" "$name"
  if [ "$os" = linux ]; then
    cp -R "$stage/$name" "$stage/$name-doc"
    rm "$stage/$name-doc/ballast"
    (cd "$stage" && ARCH=$arch FILES=$name ./nfpm package --packager deb --target "$out/$name.deb")
  fi
done

cd "$out"
if command -v sha256sum >/dev/null; then sha256sum ballast*; else shasum -a 256 ballast*; fi >SHA256SUMS
cat SHA256SUMS
