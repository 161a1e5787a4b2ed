#!/bin/sh
# Builds a .deb, a .rpm and a tarball in dist, for this machine's architecture or $GOARCH. The version is the tag's, or begins with 0 and says
# when and what was committed last.
set -eu
umask 022 # the packages take their modes from the files that are made here
cd "$(dirname "$0")/.."
GO=${GO:-go}
NFPM=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0

if tag=$(git describe --tags --exact-match 2>/dev/null); then
	PACKAGE_VERSION=${tag#v}
else
	PACKAGE_VERSION=0~$(git log -1 --date=format:%Y%m%d%H%M%S --format=%cd).$(git rev-parse --short HEAD)
fi
PACKAGE_VERSION=$(echo "$PACKAGE_VERSION" | tr - '~') # a .rpm's has no hyphen
ARCH=$($GO env GOARCH)
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
dist=${DIST:-dist}
root=$dist/root
ROOT=$root # for nfpm.yaml
export PACKAGE_VERSION ARCH SOURCE_DATE_EPOCH ROOT

rm -rf "$dist"
mkdir -p $root/usr/sbin $root/lib/systemd/system $root/usr/share/man/man8 $root/usr/share/doc/solevip \
	$root/usr/share/bash-completion/completions $root/usr/share/zsh/vendor-completions $root/usr/share/fish/vendor_completions.d
CGO_ENABLED=0 $GO build -trimpath -tags grpcnotrace -ldflags "-s -w -X main.release=$PACKAGE_VERSION" -o $root/usr/sbin/solevip ./cmd/solevip
install -m 0644 packaging/solevip.service $root/lib/systemd/system/

# What this machine runs tells how to use it, whatever it was built for.
GOARCH='' CGO_ENABLED=0 $GO build -trimpath -tags grpcnotrace,man -o $dist/teller ./cmd/solevip
SOLEVIP_MAN=$root/usr/share/man/man8 $dist/teller
rm $root/usr/share/man/man8/solevip-completion-*
gzip -9n $root/usr/share/man/man8/*
$dist/teller completion bash >$root/usr/share/bash-completion/completions/solevip
$dist/teller completion zsh >$root/usr/share/zsh/vendor-completions/_solevip
$dist/teller completion fish >$root/usr/share/fish/vendor_completions.d/solevip.fish
rm $dist/teller

cp README.md CHANGELOG.md LICENSE packaging/prometheus.rules.yaml packaging/grafana.dashboard.json $root/usr/share/doc/solevip/
cp -r docs packaging/examples $root/usr/share/doc/solevip/
chmod -R u=rwX,go=rX $root # a copy has the modes of the checkout

name=solevip-$PACKAGE_VERSION-linux-$ARCH
tar -C $root --owner=0 --group=0 --sort=name --mtime=@"$SOURCE_DATE_EPOCH" --transform "s,^\.,$name," -czf "$dist/$name.tar.gz" .
package() { GOARCH='' $GO run $NFPM package --config packaging/nfpm.yaml --packager "$1" --target "$dist/"; }
package deb
mv $root/usr/share/zsh/vendor-completions $root/usr/share/zsh/site-functions # where zsh looks on Red Hat and SUSE
package rpm
rm -rf $root
ls -1 "$dist"
