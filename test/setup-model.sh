#!/bin/sh
# Gets the model checker Spin for test/model, and a C compiler for the verifiers that it generates.
set -eu
. "$(dirname "$0")/setup-common.sh"

if ! command -v spin >/dev/null || ! echo '#include <stdio.h>' | gcc -E - >/dev/null 2>&1; then
	command -v apt-get >/dev/null || fail "install spin and gcc, then try again"
	need_root "spin, gcc and libc6-dev"
	apt_install spin gcc libc6-dev
fi
