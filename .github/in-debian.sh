#!/bin/sh
# Runs a command in Debian 12 on a hosted runner, because the labs are built from Debian's packages.
# The container gets all rights over the runner, so use this only on a disposable machine.
set -eu
go=$(sed -En 's/^go ([0-9]+\.[0-9]+).*/\1/p' go.mod)
sudo mkdir -p -m 1777 /mnt/labs # the runner's larger disk

# The labs mount overlays, whose layers can't lie in the container's own overlay. They also create
# loop devices and cgroups.
exec docker run --rm --init --privileged --cgroupns=host \
	--volume /dev:/dev --volume /lib/modules:/lib/modules:ro \
	--volume /tmp --volume /root/.cache --volume /mnt/labs:/var/tmp \
	--volume "$CONDA:$CONDA" --env CONDA --env CI \
	--volume "$PWD:/src" --workdir /src "golang:$go-bookworm" \
	sh -ec 'chown -R root: .; PATH=$PATH:$CONDA/condabin; exec "$@"' sh "$@"
