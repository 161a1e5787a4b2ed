#!/bin/sh
# Prints the licences and notices of the Go modules in the program, which demand to be passed on
# with it. Run it at the top of the source, with the build's GOARCH. Its arguments are the build's
# flags. A module without a licence file is an error.
set -eu
export LC_ALL=C
GO=${GO:-go}

# A line for each linked package: its module, the module's directory, and its own directory.
packages=$($GO list "$@" -deps -f '{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}|{{.Dir}}|{{$.Dir}}{{end}}{{end}}' ./cmd/solevip)

# notices DIR lists the legal texts in one directory.
notices() {
	find "$1" -maxdepth 1 -type f ! -name '*.go' \
		\( -iname 'licen[cs]e*' -o -iname 'copying*' -o -iname 'notice*' -o -iname 'patents*' \)
}

# show TITLE FILE
show() {
	printf '\n======== %s\n\n' "$1"
	cat "$2"
}

cat <<'END'
solevip contains the following Go modules, unchanged. Each has its own licence.

To get the source code of one, also of those under the Mozilla Public License,
run "go mod download MODULE@VERSION" with the name in its heading.
END

# Some distributions remove this file from their Go. The module x/sys has the same text.
show "the Go runtime and standard library: LICENSE" "$($GO list -m -f '{{.Dir}}' golang.org/x/sys)/LICENSE"

printf '%s\n' "$packages" | cut -d'|' -f1,2 | sort -u | while IFS='|' read -r module top; do
	[ -n "$(notices "$top")" ] || {
		echo "licenses: error: $module has no licence file" >&2
		exit 1
	}
	# Code that a module took from elsewhere has its licence in a directory above the package.
	printf '%s\n' "$packages" | awk -F'|' -v top="$top" '$2 == top {
		for (dir = $3; length(dir) >= length(top); sub("/[^/]*$", "", dir)) print dir
	}' | sort -u | while read -r dir; do notices "$dir"; done | sort | while read -r file; do
		show "$module: ${file#"$top"/}" "$file"
	done
done
