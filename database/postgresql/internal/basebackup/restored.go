package basebackup

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"

	"github.com/solevip/solevip/database/internal/backup"
	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/database/local"
	"github.com/solevip/solevip/internal/host/proc"
)

// Backup is what the files that a backup tool has left say about their origin.
type Backup struct {
	System uint64 // the identifier of its database
	// Timeline and Checkpoint are where its recovery begins. They are zero without a backup label.
	Timeline   uint32
	Checkpoint string
	// RestoreCommand is the one that the tool wrote, with the data directory in place of the target.
	RestoreCommand string
}

var (
	checkpointLine = regexp.MustCompile(`(?m)^CHECKPOINT LOCATION: (\S+)$`)
	timelineLine   = regexp.MustCompile(`(?m)^START TIMELINE: (\d+)$`)
	commandLine    = regexp.MustCompile(`(?m)^restore_command = '(.*)'$`)
)

// sources are the files of the backup's source, and of the recovery that its tool had in mind.
var sources = []string{
	"postgresql.auto.conf", "*.signal", "postmaster.pid", "postmaster.opts", "solevip.*", "tablespace_map", "pg_replslot/*", "pg_wal/archive_status/*.ready",
}

// Ready removes the source's settings and recovery targets, and links the writer's tablespaces.
func Ready(swap local.Exchange, version string, spaces []local.Space) (b Backup, err error) {
	err = swap.InFresh(func(dir *os.Root) error {
		if err := backup.Need(dir, "global/pg_control", "PostgreSQL"); err != nil {
			return err
		}
		if text, _ := confine.ReadIn(dir, "PG_VERSION"); strings.TrimSpace(string(text)) != version {
			return fmt.Errorf("the backup is not of PostgreSQL %s, as the primary is", version)
		}
		control, err := confine.ReadIn(dir, "global/pg_control")
		if len(control) < 8 {
			return cmp.Or(err, errors.New("the backup's control file is damaged"))
		}
		b.System = binary.NativeEndian.Uint64(control) // the file's first field
		label, _ := confine.ReadIn(dir, "backup_label")
		id, _ := strconv.ParseUint(last(timelineLine, label), 10, 32)
		b.Timeline, b.Checkpoint = uint32(id), last(checkpointLine, label)
		settings, _ := confine.ReadIn(dir, "postgresql.auto.conf")
		b.RestoreCommand = strings.NewReplacer("''", "'", `\\`, `\`, swap.Fresh(), swap.Data).Replace(last(commandLine, settings))
		if err := attach(swap, dir, spaces); err != nil {
			return err
		}
		if _, err := dir.Readlink("pg_wal"); err != nil { // the exchange refuses a link
			err = dir.MkdirAll("pg_wal/archive_status", 0o700)
			return cmp.Or(err, backup.Remove(dir, sources...))
		}
		return nil
	})
	return b, err
}

func last(line *regexp.Regexp, text []byte) string {
	all := line.FindAllSubmatch(text, -1)
	if len(all) == 0 {
		return ""
	}
	return string(all[len(all)-1][1])
}

// attach fails unless each tablespace of the backup is where the new data of the writer's one wait.
// One that is newer than the backup comes with the log.
func attach(swap local.Exchange, dir *os.Root, spaces []local.Space) error {
	var ids []string
	entries, _ := fs.ReadDir(dir.FS(), swap.Spaces)
	for _, entry := range entries {
		ids = append(ids, entry.Name())
	}
	text, _ := confine.ReadIn(dir, "tablespace_map")
	for line := range strings.Lines(string(text)) {
		id, _, _ := strings.Cut(line, " ")
		ids = append(ids, id)
	}
	for _, id := range ids {
		i := slices.IndexFunc(spaces, func(s local.Space) bool { return s.ID == id })
		if i < 0 {
			return fmt.Errorf("the backup has the tablespace %s, which the primary doesn't have; take a newer backup", id)
		}
		if entries, _ := confine.To(swap.Data).ReadDir(swap.Staged(spaces[i])); len(entries) == 0 {
			return fmt.Errorf("rebuild_command must put the tablespace %s into $SOLEVIP_TABLESPACES/%[1]s", spaces[i].Name)
		}
		if err := swap.Attach(spaces[i]); err != nil {
			return err
		}
	}
	return nil
}

// waitingTitle is that of a server's startup process while it lacks a file of the log. The file's
// timeline is left out: the server tries several in turn.
var waitingTitle = regexp.MustCompile(`startup\s+waiting for [0-9A-F]{8}([0-9A-F]{16})`)

// WaitsFor is the number of the file that a recovery lacks, or "". It works before the server answers.
func WaitsFor(server []local.Process) string {
	for _, p := range server {
		title, _ := proc.Read(p.ID, procfs.Proc.CmdLine)
		if number := last(waitingTitle, []byte(strings.Join(title, " "))); number != "" {
			return number
		}
	}
	return ""
}
