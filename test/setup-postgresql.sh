#!/bin/sh
# Gets the newest PostgreSQL that solevip supports, for the tests of what the system's own version lacks. It comes from
# conda-forge into a folder of its own. Without micromamba or root this says so, and only the system's version is tested.
set -eu
. "$(dirname "$0")/setup-common.sh"

folder=/var/cache/solevip/postgresql # the server's user must be able to read it
without() {
	echo "setup: no PostgreSQL 18, so only the system's version is tested: $*"
	exit 0
}

[ ! -e "$folder/complete" ] || exit 0
[ "$(id -u)" = 0 ] || without "it needs root"
command -v micromamba >/dev/null 2>&1 || without "micromamba is missing"
lock "$folder"
[ ! -e "$folder/complete" ] || exit 0
discard "$folder"
echo "setup: installing PostgreSQL 18 into $folder"
quietly micromamba create --yes --prefix "$folder" --override-channels --channel conda-forge postgresql=18
chmod -R a+rX "$(dirname "$folder")"
touch "$folder/complete"
