#!/bin/sh
# Fails if the working tree breaks the exported Go API of the released commit. Commands, tests and
# packages below internal are no API.
#
# The released API is kept in a file beside this script, so the check needs no history. After a
# release, name its commit here, empty allowed.txt, run "test/api/check.sh record", and commit.
set -eu
released=00541132
tool=golang.org/x/exp/cmd/apidiff@v0.0.0-20261211212107-2c960c75c82f

cd "$(dirname "$0")/../.."
GO=${GO:-go}
module=$($GO list -m)
recorded=test/api/$released.zip
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
	echo "api: $*" >&2
	exit 1
}
# The API differs between systems, and Linux has all of it.
apidiff() {
	$GO run -exec 'env GOOS=linux GOARCH=amd64' "$tool" -m "$@"
}

if [ "${1:-}" = record ]; then
	git archive -o "$work/tree.tar" "$released" || fail "this clone lacks commit $released; run git fetch --unshallow"
	mkdir "$work/tree"
	tar -xf "$work/tree.tar" -C "$work/tree"
	rm -rf "$work/tree/cmd" "$work/tree/test"
	(cd "$work/tree" && export GOFLAGS=-trimpath && apidiff -w "$work/api" "$module")
	rm -f test/api/*.zip
	cp "$work/api" "$recorded"
	exit 0
fi

[ -f "$recorded" ] || fail "the API of $released is not recorded; run test/api/check.sh record"
apidiff -incompatible "$recorded" "$module" >"$work/changes" 2>"$work/errors" || fail "the comparison failed: $(cat "$work/errors")"
if grep -vxFf test/api/allowed.txt "$work/changes" >&2; then
	fail "these changes break programs that use release $released; add to the API instead of changing it"
fi
