#!/bin/sh
# Health check that passes while BIRD's BFD session with a neighbour is up. It replaces keepalived's
# track_bfd; see docs/keepalived.md.
#
#   checks: [{script: {path: /etc/solevip/bfd.sh, args: [192.0.2.254]}, interval: 200ms, timeout: 2s, fall: 1}]
#
# Usage: bfd.sh NEIGHBOUR [BIRDC-OPTION...]
# Write the neighbour's address as "birdc show bfd sessions" prints it.
set -eu
neighbour=${1:?usage: bfd.sh NEIGHBOUR [OPTION OF BIRDC...]}
shift

# The first columns are the neighbour, the interface and the state.
sessions=$(birdc -r "$@" show bfd sessions)
states=$(echo "$sessions" | awk -v neighbour="$neighbour" '$1 == neighbour { print tolower($3) }')
echo "$states" | grep -qx up && exit 0
echo "the BFD session with $neighbour is ${states:-not configured}"
exit 1
