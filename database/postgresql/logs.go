package postgresql

import (
	"bufio"
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/proc"
)

// logs are this server's log and the writer's. Each record has a checksum and the place of the one
// before, so two logs with the same bytes before a place are the same up to there. Numbers of
// timelines don't prove that: two servers that didn't know of each other may have begun the same
// one.
type logs struct {
	s       *Server
	there   *session
	segment uint64 // size of a file
}

// sample is how much is compared, in bytes.
const sample = 512

func (f facts) segment() uint64 {
	n, _ := strconv.ParseUint(f.set["wal_segment_size"], 10, 64)
	return max(n, 1<<20)
}

var errPurged = errors.New("the writer no longer has the log that this server needs, so it needs a new copy: solevip db rebuild")

// same reports whether both logs are the same up to a place.
func (l logs) same(ctx context.Context, at lsn) (bool, error) {
	r, err := l.there.row(ctx, "SELECT pg_current_wal_flush_lsn() AS at")
	if err != nil {
		return false, err
	}
	if end, err := parseLSN(r["at"]); err != nil || end < at {
		return false, err
	}
	number, offset := (uint64(at)-1)/l.segment, (uint64(at)-1)%l.segment+1
	size := min(offset, sample)
	mine, err := l.mine(number)
	if err != nil {
		return false, err
	}
	file, err := os.Open(mine)
	if err != nil {
		return false, err
	}
	defer file.Close()
	own := make([]byte, size)
	if _, err := file.ReadAt(own, int64(offset-size)); err != nil {
		return false, err
	}
	r, err = l.there.row(ctx, fmt.Sprintf(`SELECT encode(pg_read_binary_file('pg_wal/' || max(f), %d, %d, true), 'hex') AS bytes
		FROM pg_ls_dir('pg_wal', true, false) AS f WHERE f ~ '^[0-9A-F]{24}$' AND f LIKE '%%%s'`, offset-size, size, l.suffix(number)))
	if err != nil {
		return false, err
	}
	if r["bytes"] == "" {
		return false, errPurged
	}
	return r["bytes"] == hex.EncodeToString(own), nil
}

// suffix is the end of a file's name. Before it comes its timeline.
func (l logs) suffix(number uint64) string {
	each := uint64(1<<32) / l.segment
	return fmt.Sprintf("%08X%08X", number/each, number%each)
}

// mine is this server's file with a number, on the newest timeline.
func (l logs) mine(number uint64) (string, error) {
	files, _ := filepath.Glob(l.s.file("pg_wal/????????" + l.suffix(number)))
	if len(files) == 0 {
		return "", errors.New("this server's log lacks its end")
	}
	return slices.Max(files), nil
}

// tail is what this server's log has behind the place where it and the writer's parted.
type tail struct {
	from, to lsn
	known    bool // from is
	// commits are the transactions that it committed there, with the tables that they wrote to.
	commits map[string][]table
	// again says that it committed something after it had been started anew: nobody knows who was
	// told of that.
	again bool
}

type table struct{ space, database, file string }

// parted finds out what is extra.
func (l logs) parted(ctx context.Context, end lsn) (t tail, err error) {
	t.to = end
	file, err := l.mine((uint64(end) - 1) / l.segment)
	if err != nil {
		return t, err
	}
	timeline := filepath.Base(file)[:8]
	// The writer's newest history names where each timeline before ended.
	r, err := l.there.row(ctx, `SELECT convert_from(pg_read_binary_file('pg_wal/' || max(f)), 'UTF8') AS text
		FROM pg_ls_dir('pg_wal', true, false) AS f WHERE f ~ '^[0-9A-F]{8}[.]history$'`)
	if err != nil {
		return t, err
	}
	for line := range strings.Lines(r["text"]) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}
		if id, err := strconv.ParseUint(fields[0], 10, 32); err != nil || fmt.Sprintf("%08X", id) != timeline {
			continue
		}
		if t.from, err = parseLSN(fields[1]); err != nil {
			return t, err
		}
		t.known, err = l.same(ctx, t.from)
	}
	if err != nil || !t.known || t.from >= end {
		t.known = false
		return t, err
	}
	return t, l.s.read(ctx, timeline, &t)
}

// read has pg_waldump list the tail.
func (s *Server) read(ctx context.Context, timeline string, t *tail) error {
	id, err := strconv.ParseUint(timeline, 16, 32)
	if err != nil {
		return err
	}
	r, w := io.Pipe()
	done := make(chan error, 1)
	go func() {
		result, err := proc.Run(ctx, s.program("pg_waldump", w, "--path="+s.file("pg_wal"), fmt.Sprintf("--timeline=%d", id), "--start="+t.from.String(), "--end="+t.to.String()))
		if err == nil && result.Code != 0 {
			err = fmt.Errorf("pg_waldump: %s", result.LastLine())
		}
		w.Close()
		done <- err
	}()
	t.list(r)
	io.Copy(io.Discard, r)
	return <-done
}

// list reads lines such as "rmgr: Heap len (rec/tot): 54/150, tx: 735, lsn: ..., desc: INSERT off
// 1, blkref #0: rel 1663/5/16384 blk 0".
func (t *tail) list(from io.Reader) {
	t.commits = map[string][]table{}
	wrote, restarted := map[string][]table{}, false
	lines := bufio.NewScanner(from)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		line := lines.Bytes()
		_, what, _ := bytes.Cut(line, []byte("desc: "))
		_, after, _ := bytes.Cut(line, []byte("tx:"))
		number, _, _ := bytes.Cut(after, []byte(","))
		tx := string(bytes.TrimSpace(number))
		switch {
		case bytes.HasPrefix(what, []byte("COMMIT")), bytes.HasPrefix(what, []byte("PREPARE")):
			t.commits[tx] = wrote[tx]
			t.again = t.again || restarted
		case bytes.HasPrefix(what, []byte("CHECKPOINT_SHUTDOWN")), bytes.HasPrefix(what, []byte("END_OF_RECOVERY")):
			restarted = true
		case bytes.HasPrefix(line, []byte("rmgr: Heap")):
			_, after, _ := bytes.Cut(what, []byte(": rel "))
			rel, _, _ := bytes.Cut(after, []byte(" "))
			if parts := strings.Split(string(rel), "/"); len(parts) == 3 {
				if at := (table{parts[0], parts[1], parts[2]}); !slices.Contains(wrote[tx], at) {
					wrote[tx] = append(wrote[tx], at)
				}
			}
		}
	}
}

// program is one of the server's, run as its owner.
func (s *Server) program(name string, out io.Writer, args ...string) proc.Command {
	return proc.Command{Path: filepath.Join(s.programs(), name), Args: args, Env: proc.Env(), Stdout: out, User: s.owner}
}
