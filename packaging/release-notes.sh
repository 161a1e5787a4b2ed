#!/bin/sh
# release-notes.sh TAG prints the section of CHANGELOG.md for that tag. Its links lead to the files
# of the tag, because the text is shown outside the repository.
set -eu
cd "$(dirname "$0")/.."
tag=${1:?name a tag, such as v0.3.0}
files=${GITHUB_SERVER_URL:-https://github.com}/${GITHUB_REPOSITORY:-solevip/solevip}/blob/$tag

fail() {
	echo "release notes: error: $*" >&2
	exit 1
}

version=$(packaging/version.sh "refs/tags/$tag")
[ "v$(echo "$version" | tr '~' -)" = "$tag" ] || fail "the packages of $tag would have the version $version"
notes=$(git cat-file blob "refs/tags/$tag:CHANGELOG.md" | awk -v version="${version%~*}" '/^## / { inside = $2 == version; next } inside')
[ -n "$notes" ] || fail "the section of $tag in CHANGELOG.md is empty"
printf '%s\n' "$notes" | sed -E "/./,\$!d; s,\]\(#,](CHANGELOG.md#,g; s,\]\(([^):]+)\),]($files/\1),g"
