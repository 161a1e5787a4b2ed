package health

import (
	"errors"
	"syscall"
)

func (s Source) control(_, _ string, c syscall.RawConn) error {
	var errBind, errMark error
	err := c.Control(func(fd uintptr) {
		if s.Interface != "" {
			errBind = syscall.BindToDevice(int(fd), s.Interface)
		}
		if s.Mark != 0 {
			errMark = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_MARK, int(s.Mark))
		}
	})
	return errors.Join(err, errBind, errMark)
}
