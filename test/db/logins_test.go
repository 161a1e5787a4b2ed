package db_test

import (
	"context"
	"database/sql"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/solevip/solevip/test/kit/tier"
)

// TestPostgreSQLLetsNobodyIn tells a server that is slow or full from one that hangs.
func TestPostgreSQLLetsNobodyIn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, s := range []scenario{
		{name: "logins are slow, and the standby dies", befall: loginsAreSlow},
		{name: "the standby dies, and a superuser takes all connections", befall: superuserTakesAllConnections},
		{name: "the standby dies and returns during a long checkpoint", befall: checkpointLasts},
		{name: "the postmaster alone is stopped", befall: postmasterIsStopped},
	} {
		playOn(t, onPostgreSQL, 0, builtIn{}, s)
	}
}

// pastDownAfter is longer than the default of down_after.
const pastDownAfter = 13 * time.Second

func loginsAreSlow(b *bed, primary, standby string) {
	epoch := b.epoch(primary)
	_, err := b.do(primary, "ALTER SYSTEM SET pre_auth_delay = 3", "SELECT pg_reload_conf()")
	b.must(err)
	b.tells(primary, "logins take more than a second")
	time.Sleep(pastDownAfter)
	b.stays(primary, "while logins are slow")
	b.must(b.PowerOff(standby))
	b.withoutStandby(primary, "while logins are slow")
	b.stays(primary, "alone")
	b.whole()
	b.sameEpoch(primary, epoch)
	_, err = b.do(primary, "ALTER SYSTEM RESET pre_auth_delay", "SELECT pg_reload_conf()")
	b.must(err)
}

func superuserTakesAllConnections(b *bed, primary, standby string) {
	epoch := b.epoch(primary)
	release := b.takeAllConnections(primary)
	defer release()
	b.tells(primary, "all connections for clients are in use (max_connections)")
	b.must(b.PowerOff(standby))
	b.withoutStandby(primary, "while its connections are used up")
	b.stays(primary, "alone")
	b.whole()
	b.sameEpoch(primary, epoch)
}

// takeAllConnections also takes each one that becomes free, until its function is called.
func (b *bed) takeAllConnections(node string) (release func()) {
	ctx, cancel := context.WithCancel(context.Background())
	db := b.local(node)
	var taken []*sql.Conn
	var taking sync.WaitGroup
	taking.Go(func() {
		for ctx.Err() == nil {
			if conn, err := db.Conn(ctx); err == nil {
				taken = append(taken, conn)
			} else {
				time.Sleep(50 * time.Millisecond)
			}
		}
	})
	return func() {
		cancel()
		taking.Wait()
		for _, conn := range taken {
			conn.Close()
		}
		db.Close()
	}
}

// checkpointLasts has a checkpointer that reads no settings, like one that syncs for minutes.
func checkpointLasts(b *bed, primary, standby string) {
	text, err := b.do(primary, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
	b.must(err)
	pid, err := strconv.Atoi(text)
	b.must(err)
	b.must(syscall.Kill(pid, syscall.SIGSTOP))
	defer syscall.Kill(pid, syscall.SIGCONT)
	b.must(b.PowerOff(standby))
	b.withoutStandby(primary, "during a checkpoint")
	b.stays(primary, "alone during a checkpoint")
	b.whole()
}

func postmasterIsStopped(b *bed, primary, standby string) {
	text, err := os.ReadFile(b.file(primary, b.engine.pidFile()))
	b.must(err)
	pid, err := strconv.Atoi(strings.Fields(string(text))[0])
	b.must(err)
	b.must(syscall.Kill(pid, syscall.SIGSTOP))
	b.takenBy(standby)
}
