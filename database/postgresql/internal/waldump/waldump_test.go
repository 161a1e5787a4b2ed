package waldump

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

func TestWhichCommitsAClientCouldMiss(t *testing.T) {
	// Each record is "MANAGER XID DESCRIPTION".
	const (
		running = "Standby 0 RUNNING_XACTS nextXid 700 latestCompletedXid 699"
		insert  = "Heap 700 INSERT+INIT off 1, blkref #0: rel 1663/5/16384 blk 0"
		commit  = "Transaction 700 COMMIT 2026-01-01"
	)
	type outcome struct {
		commits, writes       int
		partial, afterRestart bool
	}
	for _, row := range []struct {
		name          string
		before, after []string // the fork
		want          outcome
	}{
		{"a commit before the fork", []string{running, insert, commit}, nil, outcome{}},
		{"a write before the fork, committed after it", []string{running, insert}, []string{commit}, outcome{commits: 1, writes: 1}},
		{"a rollback", []string{running}, []string{insert, "Transaction 700 ABORT"}, outcome{}},
		{"a heartbeat", nil, []string{"Sequence 700 LOG rel 1663/5/16400, blkref #0: rel 1663/5/16400 blk 0", commit}, outcome{}},
		{"new statistics", []string{running}, []string{"Heap 700 INSERT off 1, blkref #0: rel 1663/5/2619 blk 0", commit}, outcome{}},
		{"a commit whose start was not read", nil, []string{commit}, outcome{commits: 1, partial: true}},
		{"a prepared transaction", []string{running}, []string{"Transaction 700 PREPARE gid x"}, outcome{commits: 1}},
		{"a subtransaction", []string{running}, []string{strings.Replace(insert, "700", "701", 1), commit + "; subxacts: 701"}, outcome{commits: 1, writes: 1}},
		{"a commit after a restart", nil, []string{"XLOG 0 CHECKPOINT_SHUTDOWN redo", insert, commit}, outcome{commits: 1, writes: 1, afterRestart: true}},
	} {
		var dump bytes.Buffer
		for i, r := range slices.Concat(row.before, row.after) {
			w := strings.SplitN(r, " ", 3)
			fmt.Fprintf(&dump, "rmgr: %s len (rec/tot): 54/ 54, tx: %s, lsn: 0/%X, prev 0/0, desc: %s\n", w[0], w[1], i, w[2])
		}
		tail := Tail{From: wal.LSN(len(row.before))}
		err := tail.Read(&dump, Table{Database: "5", File: "16400"})
		got := outcome{commits: len(tail.Commits), partial: !tail.Whole(), afterRestart: tail.AfterRestart}
		for _, tx := range tail.Commits {
			got.writes += len(tx.Writes)
		}
		if err != nil || got != row.want {
			t.Errorf("%s: %+v, %v; want %+v", row.name, got, err, row.want)
		}
	}
}
