//go:build !linux

package host

import "errors"

// LockDir needs Linux.
func LockDir(string) (func() error, error) { return nil, errors.New("solevip runs on Linux only") }

// LockName needs Linux.
func LockName(string) (func() error, error) { return nil, errors.New("solevip runs on Linux only") }

// LockMemory does nothing outside of Linux.
func LockMemory() error { return nil }

// TakeRealTime does nothing outside of Linux.
func TakeRealTime() error { return nil }
