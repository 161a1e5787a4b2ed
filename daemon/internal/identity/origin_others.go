//go:build !linux

package identity

func (h Home) origin() (origin, error) { return origin{Kernel: kernelBoot()}, nil }

func netCookie() (string, error) { return "", nil }
