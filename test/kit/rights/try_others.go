//go:build !linux

package rights

import "errors"

func tryMount() error        { return errors.ErrUnsupported }
func tryNetNamespace() error { return errors.ErrUnsupported }
func tryOtherUser() error    { return errors.ErrUnsupported }
