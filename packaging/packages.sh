#!/bin/sh
# Builds a .deb, a .rpm and a tarball, and their SHA256SUMS, in dist or $DIST.
#
#   packages.sh             from the work tree, for this machine's architecture or $GOARCH
#   packages.sh --release   from the last commit, for amd64 and arm64
#
# A release has the same bytes wherever its commit is built, given the same tags, GNU tar and GNU
# gzip. For that it uses one version of Go, which the go command fetches if it is another one.
# RELEASE_GO=local uses the installed Go instead. version.sh explains the versions.
set -eu
umask 022
cd "$(dirname "$0")/.."
GO=${GO:-go}
RELEASE_GO=${RELEASE_GO:-go1.27.5}
NFPM=github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1
dist=${DIST:-dist}

fail() {
	echo "packages: error: $*" >&2
	exit 1
}

# check_dist refuses a directory with anything but the results of an earlier run, which are replaced.
check_dist() {
	[ ! -e "$dist" ] || [ -d "$dist" ] || fail "$dist is not a directory"
	for file in "$dist"/* "$dist"/.[!.]*; do
		[ -e "$file" ] || continue
		case ${file##*/} in
		SHA256SUMS) grep -qv '  solevip[-_]' "$file" || continue ;;
		solevip_*.deb | solevip-*.rpm | solevip-*.tar.gz)
			if [ "$dist" = dist ] || grep -qsF "  ${file##*/}" "$dist/SHA256SUMS"; then continue; fi
			;;
		esac
		fail "$file is not from an earlier build; move it away, or name an empty directory in DIST"
	done
}

# settle_environment removes every setting that changes the result. Those that say where modules
# and caches are stay. The flags are those of the Makefile, so the tests' build cache serves, too.
settle_environment() {
	for name in GOPATH GOCACHE GOMODCACHE GOPROXY GOSUMDB GOPRIVATE GONOPROXY GONOSUMDB GOINSECURE GOAUTH GOTOOLCHAIN; do
		value=$($GO env $name)
		export "$name=$value"
	done
	unset GOOS GOARCH GOAMD64 GOARM64 GOEXPERIMENT GOFIPS140 GOCOMPILEDEBUG GO_EXTLINK_ENABLED GO_LDSO GO111MODULE \
		GZIP TAR_OPTIONS POSIXLY_CORRECT
	export GOENV=off GOWORK=off CGO_ENABLED=0 LC_ALL=C TZ=UTC0
	export GOFLAGS='-trimpath -gcflags=all=-dwarf=false -buildvcs=false -mod=readonly'
}

# stage_common FOLDER puts there what is the same for every architecture.
stage_common() {
	share=$1/usr/share
	doc=$share/doc/solevip
	mkdir -p "$1/usr/sbin" "$1/usr/lib/systemd/system" "$1/usr/lib/sysusers.d" "$doc" "$share/man/man8" \
		"$share/bash-completion/completions" "$share/zsh/vendor-completions" "$share/fish/vendor_completions.d"
	cp packaging/*.service "$1/usr/lib/systemd/system/"
	cp packaging/solevip.sysusers "$1/usr/lib/sysusers.d/solevip.conf"

	# This program runs here, whatever the packages are for.
	$GO build -tags grpcnotrace,man -ldflags '-s -w' -o "$work/teller" ./cmd/solevip
	SOLEVIP_MAN=$share/man/man8 "$work/teller"
	rm "$share"/man/man8/solevip-completion-*
	gzip -9n "$share"/man/man8/*
	"$work/teller" completion bash >"$share/bash-completion/completions/solevip"
	"$work/teller" completion zsh >"$share/zsh/vendor-completions/_solevip"
	"$work/teller" completion fish >"$share/fish/vendor_completions.d/solevip.fish"

	cp -R README.md CHANGELOG.md CONTRIBUTING.md SECURITY.md LICENSE docs packaging/examples packaging/prometheus.rules.yaml packaging/grafana.dashboard.json "$doc/"
	cp --parents arbiter/README.md arbiter/claim/README.md database/README.md database/*/README.md database/internal/*/README.md fence/README.md raftnode/README.md vip/README.md test/README.md test/bench/README.md config/example.yaml "$doc/" # the manual links to them
	sed -Ei 's,\]\((\.\./)?packaging/,](\1,g' "$doc"/*.md "$doc"/docs/*.md # the links follow those files

	# A copy has the modes of the checkout.
	chmod -R a-st,a-x,u=rwX,go=rX "$1"
	install -D -m 755 packaging/nftables-generator.sh "$1/usr/lib/systemd/system-generators/solevip-nftables"
	find "$doc/examples" -type f \( -name '*.sh' -o -name '*.py' \) -exec chmod 755 {} +
}

# stage_debian FOLDER puts there what only the .deb has. nfpm.yaml gives each file its place.
stage_debian() {
	cp -R packaging/deb "$1"
	gzip -9n >"$1/changelog.gz" <<END
solevip ($PACKAGE_VERSION) stable; urgency=medium

  * The changes are listed in /usr/share/doc/solevip/CHANGELOG.md.

 -- $(sed -n 's/^maintainer: //p' packaging/nfpm.yaml)  $(date -R -d "@$SOURCE_DATE_EPOCH")
END
}

# build_program FOLDER adds the program for $ARCH, and the licences of what is linked into it.
build_program() {
	GOOS=linux GOARCH=$ARCH $GO build -tags grpcnotrace -ldflags "-s -w -X main.release=$PACKAGE_VERSION" -o "$1/usr/sbin/solevip" ./cmd/solevip
	GOOS=linux GOARCH=$ARCH GO=$GO packaging/licenses.sh -tags grpcnotrace >"$1/usr/share/doc/solevip/third-party-licenses.txt"
	chmod 755 "$1/usr/sbin/solevip"
	chmod 644 "$1/usr/share/doc/solevip/third-party-licenses.txt"
}

# plain NAME prints a file name that survives an upload to GitHub, which rewrites ~ and +.
plain() {
	echo "$1" | tr '~+' ..
}

# pack makes the three files for $ARCH of the folder root.
pack() (
	cd "$work"
	find root deb -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +
	$GO run $NFPM package --config nfpm.yaml --packager deb --target out/ >/dev/null

	# The tarball is unpacked at /. It names none of the system's directories, or tar would reset
	# their modes, and replace those that are symbolic links.
	name=$(plain "solevip-$PACKAGE_VERSION-linux-$ARCH")
	mkdir -p root/etc
	mkdir -m 750 root/etc/solevip
	(cd root && find . ! -type d -o -path '*/solevip*') | sort >files
	tar -C root --format=gnu --owner=root:0 --group=root:0 --mtime="@$SOURCE_DATE_EPOCH" --transform "s,^\.,$name," \
		--no-recursion -cf "out/$name.tar" -T "$work/files"
	gzip -n "out/$name.tar"
	rm -r root/etc

	mv root/usr/share/zsh/vendor-completions root/usr/share/zsh/site-functions # where zsh looks on Red Hat and SUSE
	$GO run $NFPM package --config nfpm.yaml --packager rpm --target out/ >/dev/null
	rm -r root
)

# finish_files gives the files their final names, and writes their checksums.
finish_files() (
	cd "$work/out"
	for file in *[~+]*; do
		[ ! -e "$file" ] || mv "$file" "$(plain "$file")"
	done
	sha256sum solevip* >SHA256SUMS
)

check_dist
architectures=$($GO env GOARCH)
settle_environment
case "$*" in
'')
	PACKAGE_VERSION=$(packaging/version.sh)
	;;
--release)
	PACKAGE_VERSION=$(packaging/version.sh HEAD)
	changes=$(git --no-optional-locks status --porcelain --untracked-files=no)
	[ -z "$changes" ] || fail "a release is built from a commit. Commit these changes, or try them with make packages:
$changes"
	architectures='amd64 arm64'
	export GOTOOLCHAIN="$RELEASE_GO"
	;;
*) fail "the only argument is --release" ;;
esac
SOURCE_DATE_EPOCH=$(git log -1 --no-show-signature --format=%ct)
export PACKAGE_VERSION SOURCE_DATE_EPOCH ARCH

work=$(realpath "$(mktemp -d)")
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
chmod g-s "$work" # or every directory in the packages would inherit it from TMPDIR
mkdir "$work/source" "$work/out"
top=$PWD
# What claims to be a commit is built from an export of it, which has no untracked or ignored file.
if [ "${PACKAGE_VERSION%.dirty}" = "$PACKAGE_VERSION" ]; then
	git -c core.autocrlf=false -c core.eol=lf -c core.attributesFile=/dev/null archive -o "$work/source.tar" HEAD
	tar -C "$work/source" --no-same-owner -xf "$work/source.tar"
	cd "$work/source"
fi

cp -R packaging/nfpm.yaml packaging/scripts "$work/"
stage_common "$work/common"
stage_debian "$work/deb"
for ARCH in $architectures; do
	cp -Rp "$work/common" "$work/root"
	build_program "$work/root"
	pack
done
finish_files

cd "$top"
check_dist
mkdir -p "$dist"
rm -f "$dist"/solevip_*.deb "$dist"/solevip-*.rpm "$dist"/solevip-*.tar.gz
mv "$work"/out/SHA256SUMS "$work"/out/solevip* "$dist/"
ls -1 "$dist"
