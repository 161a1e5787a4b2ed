package slotsync

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"

	"github.com/solevip/solevip/database/failpoint"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/database/postgresql/internal/datadir"
	"github.com/solevip/solevip/database/postgresql/internal/pgsql"
	"github.com/solevip/solevip/database/postgresql/internal/wal"
)

// A server reads a slot's files only when it starts, and its checkpoints remove those that no slot
// needs. So the primary's files wait in two nurseries until the server is down. Backups skip both.
const (
	nursery    = "pgsql_tmp/solevip.slots"
	walNursery = "pg_wal/solevip.slots" // pg_wal may be on another disk

	// These directories are in the nursery, too. There, an empty slot file removes that slot.
	slotDir, snapshotDir, mappingDir = "pg_replslot", "pg_logical/snapshots", "pg_logical/mappings"
	roomFile                         = nursery + "/room" // max_replication_slots; it is written last
)

var (
	slotName     = regexp.MustCompile(`^[a-z0-9_]+$`)
	segmentName  = regexp.MustCompile(`^[0-9A-F]{24}$`)
	snapshotName = regexp.MustCompile(`^([0-9A-F]+)-([0-9A-F]+)\.snap$`)
	mappingName  = regexp.MustCompile(`^map-[-0-9a-fA-F_]+$`)
)

// fetcher reads the primary's files into the nurseries.
type fetcher struct {
	dir     datadir.Dir
	there   pgsql.Querier
	segment wal.LSN
}

// fetch prepares copies of some slots, and the removal of others. room is max_replication_slots.
func (f fetcher) fetch(ctx context.Context, slots []slot, remove []string, room string) error {
	if err := errors.Join(f.dir.Remove(roomFile), f.dir.Owner().RemoveAll(f.dir.Path(nursery))); err != nil {
		return err
	}
	for _, dir := range []string{slotDir, snapshotDir, mappingDir} {
		if err := makeDir(f.dir, nursery+"/"+dir); err != nil {
			return err
		}
	}
	for _, name := range remove {
		if err := f.dir.Write(nursery+"/"+slotDir+"/"+name, ""); err != nil {
			return err
		}
	}
	if err := f.pruneWAL(slots); err != nil {
		return err
	}
	for _, s := range slots {
		if err := f.fetchSlot(ctx, s.name); err != nil {
			return fmt.Errorf("copy of the replication slot %s: %w", s.name, err)
		}
	}
	return f.dir.Write(roomFile, room)
}

// pruneWAL removes the fetched files that the consumers have passed. A restart may wait for days.
func (f fetcher) pruneWAL(slots []slot) (err error) {
	for _, file := range listDir(f.dir, walNursery) {
		start, _ := segmentStart(file, f.segment)
		if !slices.ContainsFunc(slots, func(s slot) bool { return s.restart != 0 && s.restart < start+f.segment }) {
			err = errors.Join(err, f.dir.Remove(walNursery+"/"+file))
		}
	}
	return err
}

func (f fetcher) fetchSlot(ctx context.Context, name string) error {
	if !slotName.MatchString(name) {
		return errors.New("the name is not valid")
	}
	state, err := f.read(ctx, slotDir+"/"+name+"/state")
	if err != nil {
		return err
	}
	s, err := adaptState(state, f.dir.Major())
	if err != nil {
		return err
	}
	if s.confirmed != 0 {
		// Without the snapshot at its restart position, the copy would skip the transactions that were
		// running there. The mappings are for catalogs that were rewritten since.
		err = errors.Join(f.fetchAll(ctx, mappingDir, nursery+"/"+mappingDir, mappingName.MatchString),
			f.fetchAll(ctx, snapshotDir, nursery+"/"+snapshotDir, func(file string) bool {
				m := snapshotName.FindStringSubmatch(file)
				if m == nil {
					return false
				}
				at, _ := wal.ParseLSN(m[1] + "/" + m[2])
				return s.restart <= at && at <= s.confirmed
			}))
	}
	if err == nil && s.restart != 0 {
		err = f.fetchWAL(ctx, s.restart)
	}
	if err != nil {
		return err
	}
	if again, err := f.read(ctx, slotDir+"/"+name+"/state"); err != nil {
		return err
	} else if later, _ := adaptState(again, f.dir.Major()); later.restart != s.restart && s.confirmed != 0 {
		return f.fetchSlot(ctx, name) // a checkpoint may have removed the snapshot meanwhile
	}
	return f.dir.Write(nursery+"/"+slotDir+"/"+name, string(state))
}

// fetchWAL fetches the files from a position up to this server's oldest.
func (f fetcher) fetchWAL(ctx context.Context, from wal.LSN) error {
	oldest := findOldestWAL(f.dir, f.segment)
	if oldest <= from {
		return nil
	}
	if free, _, err := local.Free(f.dir.WALPath("")); err == nil && free/2 < uint64(oldest-from) {
		return errors.New("the disk of pg_wal has no room for the WAL that the slot retains")
	}
	if err := makeDir(f.dir, walNursery); err != nil {
		return err
	}
	return f.fetchAll(ctx, "pg_wal", walNursery, func(file string) bool {
		start, is := segmentStart(file, f.segment)
		return is && start+f.segment > from && start < oldest
	})
}

// fetchAll copies the files of a directory that match, and are not there yet.
func (f fetcher) fetchAll(ctx context.Context, from, to string, matches func(string) bool) error {
	rows, err := f.there.Rows(ctx, "SELECT pg_ls_dir("+pgsql.Quote(from)+", false, false) AS name")
	if err != nil {
		return err
	}
	for _, r := range rows {
		if _, err := os.Lstat(f.dir.Path(to + "/" + r["name"])); err == nil || !matches(r["name"]) {
			continue
		}
		text, err := f.read(ctx, from+"/"+r["name"])
		if err == nil {
			err = f.dir.Write(to+"/"+r["name"], string(text))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f fetcher) read(ctx context.Context, path string) (text []byte, err error) {
	const piece = 4 << 20
	const query = "SELECT encode(pg_read_binary_file(%s, %d, %d, false), 'base64') AS text"
	for {
		r, err := f.there.Row(ctx, fmt.Sprintf(query, pgsql.Quote(path), len(text), piece))
		if err != nil {
			return nil, err
		}
		before := len(text)
		text, err = base64.StdEncoding.AppendDecode(text, []byte(r["text"]))
		if err != nil || len(text)-before < piece {
			return text, err
		}
	}
}

// Offsets in a slot's file: ReplicationSlotOnDisk of the server's slot.c.
const (
	atChecksum, atVersion, atDatabase, atPersistency = 4, 8, 80, 84
	atXmin, atRestart, atConfirmed, atSynced         = 88, 96, 112, 193
)

// adaptState checks a slot's file, and changes it for a standby. A server would not start with a
// damaged one. The result has only the positions.
func adaptState(state []byte, major int) (s slot, err error) {
	order, castagnoli := binary.NativeEndian, crc32.MakeTable(crc32.Castagnoli)
	switch {
	case len(state) < atConfirmed+8 || major >= 17 && len(state) <= atSynced,
		order.Uint32(state[atChecksum:]) != crc32.Checksum(state[atVersion:], castagnoli):
		return s, errors.New("the state file is damaged")
	case order.Uint32(state[atPersistency:]) != 0:
		return s, errors.New("the slot is still being created")
	case order.Uint32(state[atDatabase:]) == 0: // the feedback of a physical consumer would never advance here
		clear(state[atXmin:atRestart])
	case major >= 17: // a standby refuses to advance a slot that was once synchronized by the server
		state[atSynced] = 0
	}
	order.PutUint32(state[atChecksum:], crc32.Checksum(state[atVersion:], castagnoli))
	s.restart, s.confirmed = wal.LSN(order.Uint64(state[atRestart:])), wal.LSN(order.Uint64(state[atConfirmed:]))
	return s, nil
}

// Plant moves the fetched files into place. It does nothing while the server runs. A failure leaves
// the server able to start, and the next check finds what is missing.
func Plant(dir datadir.Dir, runs func() bool) error {
	text, err := dir.Read(roomFile)
	if err != nil || runs() {
		return nil
	}
	room, _ := strconv.Atoi(string(text))
	err = errors.Join(plantWAL(dir), moveAll(dir, nursery+"/"+snapshotDir, snapshotDir),
		moveAll(dir, nursery+"/"+mappingDir, mappingDir))
	failpoint.Reach("postgresql.slots.wal-planted")
	if err == nil {
		err = plantSlots(dir, room)
	}
	return errors.Join(err, clearNurseries(dir))
}

func plantWAL(dir datadir.Dir) error {
	for _, name := range listDir(dir, walNursery) { // the primary has archived them
		if err := dir.Write("pg_wal/archive_status/"+name+".done", ""); err != nil {
			return err
		}
	}
	return moveAll(dir, walNursery, "pg_wal")
}

func plantSlots(dir datadir.Dir, room int) error {
	for _, name := range listDir(dir, nursery+"/"+slotDir) {
		state, err := dir.Read(nursery + "/" + slotDir + "/" + name)
		if err != nil {
			return err
		}
		present, was := listDir(dir, slotDir), readRecord(dir)
		if was.Copies[name] == "" || len(present) >= room && !slices.Contains(present, name) { // it would not start
			continue
		}
		rec := was.clone() // nothing is proved of the new copy
		rec.Copies[name], rec.Lacking = begun, append(slices.Clip(was.Lacking), name)
		if err := writeRecord(dir, was, rec); err != nil {
			return err
		}
		// The server removes a directory with that suffix, and would not start with half a slot.
		place, fresh := slotDir+"/"+name, slotDir+"/"+name+".tmp"
		err = dir.Owner().RemoveAll(dir.Path(fresh))
		if err == nil && slices.Contains(present, name) {
			err = errors.Join(rename(dir, place, fresh), dir.Owner().RemoveAll(dir.Path(fresh)))
		}
		if err == nil && len(state) > 0 {
			if err = errors.Join(makeDir(dir, fresh), dir.Write(fresh+"/state", string(state))); err == nil {
				err = rename(dir, fresh, place)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// moveAll leaves the server's own files as they are.
func moveAll(dir datadir.Dir, from, to string) error {
	for _, name := range listDir(dir, from) {
		if _, err := os.Lstat(dir.Path(to + "/" + name)); !errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := rename(dir, from+"/"+name, to+"/"+name); err != nil {
			return err
		}
	}
	return nil
}

func clearNurseries(dir datadir.Dir) error {
	if _, err := os.Lstat(dir.Path(nursery)); err != nil {
		return nil
	}
	return errors.Join(dir.Remove(roomFile), dir.Owner().RemoveAll(dir.Path(walNursery)),
		dir.Owner().RemoveAll(dir.Path(nursery)))
}

// listDir returns nothing for a directory that can't be read.
func listDir(dir datadir.Dir, name string) (names []string) {
	entries, _ := dir.Owner().ReadDir(dir.Path(name))
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

func makeDir(dir datadir.Dir, name string) error {
	return dir.Owner().Do(func() error { return os.MkdirAll(dir.Path(name), 0o700) })
}

func rename(dir datadir.Dir, from, to string) error {
	return dir.Owner().Do(func() error { return os.Rename(dir.Path(from), dir.Path(to)) })
}

func segmentStart(file string, segment wal.LSN) (start wal.LSN, is bool) {
	if !segmentName.MatchString(file) {
		return 0, false
	}
	high, _ := strconv.ParseUint(file[8:16], 16, 32)
	low, _ := strconv.ParseUint(file[16:], 16, 32)
	return wal.LSN(high<<32) + wal.LSN(low)*segment, true
}

// findOldestWAL returns where the server's oldest WAL file begins.
func findOldestWAL(dir datadir.Dir, segment wal.LSN) wal.LSN {
	oldest := wal.Endless
	for _, name := range listDir(dir, "pg_wal") {
		if start, is := segmentStart(name, segment); is {
			oldest = min(oldest, start)
		}
	}
	return oldest
}

func hasFetched(dir datadir.Dir) bool {
	_, err := os.Lstat(dir.Path(roomFile))
	return err == nil
}
