//go:build !linux

package journal

import "io"

// Reads is false where there is no systemd.
func Reads(io.Writer) bool { return false }
