package db_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/tier"
)

// TestAHoldFailsNoCheckScript has a script query the primary by TCP while its replies are held. The
// primary is healthy, so it must keep the group.
func TestAHoldFailsNoCheckScript(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	o := options{postgresql: true, alone: "60s"}
	b := &cancelBed{bed: newBed(t, builtIn{}, o), o: o}
	b.primary = b.primaryNode()
	b.standby = lab.Other(b.primary)
	b.load.end()
	const timeout, fall = 3 * time.Second, 2
	b.reconfigure("database: {", fmt.Sprintf(`checks: [{holder_only: true, timeout: %v, interval: %[1]v, fall: %d,
      script: {path: /usr/bin/psql, args: [-h, 127.0.0.1, -p, "%s", -U, app, -c, SELECT 1, postgres]}}]
    database: {`, timeout, fall, b.engine.port()))
	b.must(b.by.paired(b.bed))
	epoch, s := b.epoch(b.primary), b.logIn(way{"client", lab.VIP.String()})

	b.freezeStandby()
	answer := b.insert(s)
	b.awaitHold()
	time.Sleep((fall + 2) * timeout)
	b.thawStandby()
	b.await("the answer arrives", func() bool { return len(answer) > 0 })
	if err := <-answer; err != nil {
		t.Errorf("the commit that waited for the standby: %v", err)
	}
	time.Sleep((fall + 1) * timeout) // the check counts again, and must pass
	b.sameEpoch(b.primary, epoch)
}
