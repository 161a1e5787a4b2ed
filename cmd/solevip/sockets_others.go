//go:build !linux

package main

import "syscall"

func ownerOnly(_, _ string, _ syscall.RawConn) error { return nil }
