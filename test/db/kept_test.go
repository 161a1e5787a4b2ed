package db_test

import (
	"encoding/binary"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/solevip/solevip/test/kit/lab"
	"github.com/solevip/solevip/test/kit/postgres"
)

// keptRows waits until db status on a node names files beside its data, and returns which of some
// rows are in them: as a number in a text, or as a log or a table stores it.
func (b *bed) keptRows(node string, ids []int64) (found []int64) {
	b.t.Helper()
	var named []string
	b.await("db status on "+node+" names what was kept beside the data", func() bool {
		out, _ := b.ask(node, "db", "status", "-o", "json")
		beside, _ := filepath.Glob(b.file(node, "data-*"))
		named = slices.DeleteFunc(beside, func(path string) bool { return !strings.Contains(out, private+"/"+filepath.Base(path)) })
		return len(named) > 0
	})
	seen := map[int64]bool{}
	for _, id := range ids {
		seen[id] = false
	}
	for _, root := range named {
		b.must(filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			text, err := os.ReadFile(path)
			markRows(seen, text)
			return err
		}))
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id int64) bool { return !seen[id] })
}

// markRows sets those of the wanted ids that are in a file. An id has its client's number, which is
// below 256, in the fifth byte.
func markRows(wanted map[int64]bool, text []byte) {
	mark := func(id int64) {
		if _, is := wanted[id]; is {
			wanted[id] = true
		}
	}
	var decimal int64
	for i, c := range text {
		if '0' <= c && c <= '9' {
			decimal = decimal*10 + int64(c-'0')
		} else if decimal != 0 {
			mark(decimal)
			decimal = 0
		}
		if i+8 <= len(text) && text[i+4] != 0 && text[i+7] == 0 {
			mark(int64(binary.LittleEndian.Uint64(text[i:])))
		}
	}
}

// tailIsKept checks a replica that had commits which the primary lacks. They must be gone from its
// data, and saved in files beside them.
func (b *bed) tailIsKept(node, primary string) {
	b.t.Helper()
	have := b.hasSameRows(node, primary)
	removed := slices.DeleteFunc(b.unanswered(), func(id int64) bool { return have[id] > 0 })
	if len(b.keptRows(node, removed)) == 0 {
		b.t.Errorf("none of the %d unanswered writes is in the files that %s kept", len(removed), node)
	}
}

// hasSameRows checks that a replica has every acknowledged row, and no row that the primary lacks.
// It returns the primary's rows.
func (b *bed) hasSameRows(node, primary string) rows {
	b.t.Helper()
	b.hasAll(node)
	there := b.rows(node)
	have := b.rows(primary)
	for id := range there {
		// A replica can apply a row while its commit still waits on the primary.
		for began := time.Now(); have[id] == 0 && time.Since(began) < 3*time.Second; have = b.rows(primary) {
			time.Sleep(50 * time.Millisecond)
		}
		if have[id] == 0 {
			b.t.Fatalf("%s follows with row %d, which %s lacks", node, id, primary)
		}
	}
	return have
}

// diesWithTail leaves the primary without power, and with commits that the standby lacks.
func (b *bed) diesWithTail(primary, standby string) {
	b.t.Helper()
	b.must(b.Cut(lab.Between(primary, standby)...))
	time.Sleep(time.Second)
	b.still(time.Second, "with the standby cut off")
	b.must(b.PowerOff(primary))
	b.must(b.Heal())
	b.takenBy(standby)
}

func oldPrimaryHasTail(b *bed, primary, standby string) {
	b.diesWithTail(primary, standby)
	b.whole()
	b.tailIsKept(primary, standby)
}

func oldPrimaryHasTailAndNamesIt(b *bed, primary, standby string) {
	oldPrimaryHasTail(b, primary, standby)
	b.namesRemoved(primary, standby)
}

// namesRemoved checks what db extra tells the operator of a change reader, also when the saved files
// are gone and the node has rebooted.
func (b *bed) namesRemoved(former, primary string) {
	b.t.Helper()
	saved, _ := filepath.Glob(b.file(former, "data-extra-*"))
	for _, path := range saved {
		b.must(os.RemoveAll(path))
	}
	b.must(b.PowerOff(former))
	b.whole()
	const gtids = `GTIDs (\d+-\d+-\d+ to \d+-\d+-\d+|[-0-9a-f]{36}:\d+-\d+)`
	const wal = `LSN \w+/\w+ to \w+/\w+ on timeline [1-9]`
	failover := `failover: \S+ any transaction in the log of ` + former + ` after \S+ is not on ` + primary
	b.prints(primary, []string{"db", "extra", group}, failover)
	b.prints(former, []string{"db", "extra", group}, failover, "removed from "+former+`: \S+ (`+gtids+"|"+wal+")")
	b.t.Log(b.ask(former, "db", "extra", group))
}

// oldPrimaryMeetsArchive has the former primary return when the archive has a file of the new timeline.
func oldPrimaryMeetsArchive(b *bed, primary, standby string) {
	archive := filepath.Join(b.Dir, "archive")
	b.must(exec.Command("install", "-d", "-o", postgres.Owner(), archive).Run())
	for _, node := range b.servers {
		b.must(os.Symlink(archive, b.file(node, "archive")))
	}
	b.diesWithTail(primary, standby)
	b.archives(standby, b.say(standby, rotateLog))
	b.whole()
	b.tailIsKept(primary, standby)
}

// thirdHasTail lets commits reach the third member and not the standby. The third member must
// become the next standby without an operator.
func thirdHasTail(b *bed, primary, standby string) {
	b.hasAll(third)
	b.must(b.SignalDaemon(third, syscall.SIGSTOP)) // otherwise it would replace the standby
	b.awaitSpare(primary, "")
	b.must(b.Cut(lab.Between(primary, standby)...))
	time.Sleep(time.Second)
	b.still(time.Second, "with the standby cut off")
	b.must(b.PowerOff(primary))
	b.must(b.SignalDaemon(third, syscall.SIGCONT))
	b.must(b.Heal())
	b.takenBy(standby)
	b.await(third+" is the standby", func() bool { return b.databaseStatus(standby).Standby == third })
	b.tailIsKept(third, standby)
}

// rebuildKeepsLostWrites rebuilds a former primary that has acknowledged writes whose loss an
// operator accepted. Each of them must still be beside the new data.
func (b *bed) rebuildKeepsLostWrites(former, primary string) {
	b.t.Helper()
	var lost []int64
	for _, a := range b.rows(primary).lost(b.ackedBy(former)) {
		lost = append(lost, a.id)
	}
	b.prints(former, []string{"db", "rebuild", group, "--yes"}, "DISCARDED", `data-extra-\d{8}-\d{6}`, `next: .*db status \w+\s*$`)
	if kept := b.keptRows(former, lost); len(lost) == 0 || len(kept) < len(lost) {
		b.t.Errorf("%s kept %d of the %d acknowledged writes that only it had", former, len(kept), len(lost))
	}
}

func (b *bed) ackedBy(node string) []ack {
	return slices.DeleteFunc(b.acked(), func(a ack) bool { return a.server != node })
}
