#!/bin/sh
# Gets the newest PostgreSQL that solevip supports, for the tests of what the system's own version
# lacks. It comes from conda-forge into a folder of its own.
set -eu
umask 022
. "$(dirname "$0")/setup-common.sh"

need_root "PostgreSQL 18"
conda_install /var/cache/solevip/postgresql postgresql=18 # the server's user must be able to read it
