//go:build !linux

package room

import "errors"

// Measure fails: see the Linux one.
func Measure(string) (Room, error) { return Room{}, errors.ErrUnsupported }

func tryWrite(string) error { return errors.ErrUnsupported }
