//go:build !linux

package health

import (
	"errors"
	"syscall"
)

func (s Source) control(_, _ string, _ syscall.RawConn) error {
	if s.Interface != "" || s.Mark != 0 {
		return errors.ErrUnsupported
	}
	return nil
}
