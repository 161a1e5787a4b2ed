#!/bin/sh
# Prints the packages' version for the work tree, or for the commit that is named as an argument.
# With 0.3.0 as the newest section of CHANGELOG.md, dpkg and rpm both sort these in this order:
#
#   0.3.0~dev.DATE.HASH   before any tag of 0.3.0
#   0.3.0~rc1             the tag v0.3.0-rc1
#   0.3.0~rc1+DATE.HASH   after that tag
#   0.3.0                 the tag v0.3.0
#   0.3.0+DATE.HASH       after that tag, until the changelog has a newer section
#
# DATE is the commit's, in UTC. A work tree with changes or untracked files never gets a tag's
# version, and its version ends in .dirty.
set -eu
cd "$(dirname "$0")/.."
export LC_ALL=C TZ=UTC0 GIT_OPTIONAL_LOCKS=0

fail() {
	echo "version: error: $*" >&2
	exit 1
}

# tags OPTION PATTERN... lists the tags that git's option selects, the highest version first.
tags() {
	git -c versionsort.suffix=-rc for-each-ref --sort=-version:refname --format='%(refname:strip=2)' "$@"
}

[ -e .git ] || fail "the version comes from git, so build the packages in a clone"
commit=$(git rev-parse --verify "${1:-HEAD}^{commit}")
changes=
[ $# -gt 0 ] || changes=$(git status --porcelain --untracked-files=normal)
if [ -n "$changes" ]; then changelog=$(cat CHANGELOG.md); else changelog=$(git cat-file blob "$commit:CHANGELOG.md"); fi
newest=$(printf '%s\n' "$changelog" | sed -En 's/^## ([0-9]+\.[0-9]+\.[0-9]+)([[:space:]].*)?$/\1/p' | sed 1q)
newest=${newest:-0.0.0}
# git's own abbreviation of a hash depends on the clone and its settings.
stamp=$(git log -1 --no-show-signature --date=format-local:%Y%m%d%H%M%S --format=%cd "$commit").$(printf %.12s "$commit")

exact=$(tags --points-at="$commit" 'refs/tags/v[0-9]*' | sed 1q)
last=$(tags --merged="$commit" "refs/tags/v$newest" "refs/tags/v$newest-rc[0-9]*" | sed 1q)
if [ -n "$exact" ] && [ -z "$changes" ]; then
	echo "$exact" | grep -Eqx 'v[0-9]+\.[0-9]+\.[0-9]+(-rc[0-9]+)?' || fail "the tag $exact is neither vX.Y.Z nor vX.Y.Z-rcN"
	version=${exact#v}
	[ "${version%-rc*}" = "$newest" ] ||
		fail "the tag is $exact, but the newest section of CHANGELOG.md is not \"## ${version%-rc*}\"; write that section, then move the tag"
elif [ -n "$last" ]; then
	version=${last#v}+$stamp
else
	version=$newest~dev.$stamp
fi
echo "$version${changes:+.dirty}" | tr - '~'
