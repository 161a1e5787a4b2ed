package dbinit

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestKeepDataRefusesAtOnce(t *testing.T) {
	for why, n := range map[string]node{
		"replication is stopped": {broken: errors.New("replication is stopped")},
		"logs are purged":        {failed: "logs are purged"},
		"errant transactions":    {errant: "errant transactions", follows: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			n.primary, n.closed, n.untrusted, n.keep = "db2", time.Second, true, true
			_, _, err := n.init(t)
			if took := time.Since(n.began); err == nil || !strings.Contains(err.Error(), why) || took > 2*time.Second || len(n.did) > 0 {
				t.Errorf("%s: got %v after %v, and did %v", why, err, took, n.did)
			}
		})
	}
}
