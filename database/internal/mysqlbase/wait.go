package mysqlbase

import (
	"context"
	"fmt"
	"time"

	"github.com/solevip/solevip/database/internal/poll"
)

// pause is between two looks at something that will happen soon.
const pause = poll.Longest

// Until is [poll.Until].
func Until(ctx context.Context, try func() (bool, error)) error { return poll.Until(ctx, try) }

// Soon is what is left of ctx, and at most so long.
func Soon(ctx context.Context, most time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, most, fmt.Errorf("no response within %v", most))
}
