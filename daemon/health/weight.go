package health

import (
	"context"
	"math"
	"strconv"
	"strings"
)

// WeightScript is a [Script] whose exit status sets a real server's weight, as keepalived's
// misc_dynamic: 0 keeps the configured weight, 1 is bad, and 2 to 255 mean a weight of 0 to 253.
type WeightScript struct {
	Script
	Configured int
}

// Count is the difference from the configured weight.
func (s WeightScript) Count(ctx context.Context) (int, error) {
	code, err := s.run(ctx)
	if code >= 2 {
		return code - 2 - s.Configured, nil
	}
	return 0, err
}

// WeightFile is a [TrackFile] whose number, times Weight, is added to a real server's weight.
type WeightFile struct{ TrackFile }

// Count is that product. As in keepalived, the lowest 32-bit number means that the server is down.
func (f WeightFile) Count(context.Context) (int, error) {
	text, _ := File{f.Path}.read()
	n, _ := strconv.ParseInt(numeral.FindString(strings.TrimSpace(text)), 0, 32)
	product := n * int64(f.Weight)
	if product <= math.MinInt32 {
		return 0, no("%s contains %d", f.Path, n)
	}
	return int(min(product, math.MaxInt32)), nil
}
