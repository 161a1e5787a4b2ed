package app

import "runtime/debug"

// Release is the version that the linker set in package main, or "".
var Release string

// Version is the release, or what the Go toolchain recorded of the source.
func Version() string {
	if Release != "" {
		return Release
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Version != "" {
		return info.Main.Version
	}
	return "(devel)"
}
