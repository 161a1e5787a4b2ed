//go:build !linux

package limit

import "math"

func descriptors() uint64 { return math.MaxUint64 }
