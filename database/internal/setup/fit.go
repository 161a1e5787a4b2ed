package setup

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/procfs"

	"github.com/solevip/solevip/database"
	"github.com/solevip/solevip/internal/host/proc"
)

// These texts say why a setting of the primary is not copied.
const (
	Refused  = "this server doesn't accept it yet; install what it needs unless the base backup brings that, and run db init again"
	TooLarge = "the value needs too much of this machine's memory; choose a value yourself"
)

var (
	settingName = regexp.MustCompile(`^\w+(\.\w+)?$`)
	// unusable matches a value that the server has masked, or that doesn't fit on a line.
	unusable = regexp.MustCompile(`^\*{3,}$|[[:cntrl:]]`)
)

// Obstacle says why no server on this machine can take a setting, or returns "".
func Obstacle(set database.Setting) string {
	value := set.Configured()
	if !settingName.MatchString(set.Name) || unusable.MatchString(value) {
		return "set it yourself"
	}
	if _, err := os.Stat(value); err != nil && filepath.IsAbs(value) {
		return "the path is missing here; create it, and run db init again"
	}
	return ""
}

// MemoryBudget returns a function that reserves bytes, and reports whether they were left. The budget
// is a share of the machine's memory, or of a lower limit of the process's cgroup.
func MemoryBudget(process int, percent uint64) func(bytes uint64) bool {
	var total, limit uint64
	if fsys, err := procfs.NewDefaultFS(); err == nil {
		if memory, _ := fsys.Meminfo(); memory.MemTotalBytes != nil {
			total = *memory.MemTotalBytes
		}
	}
	group := ""
	cgroups, _ := proc.Read(process, procfs.Proc.Cgroups)
	if i := slices.IndexFunc(cgroups, func(c procfs.Cgroup) bool { return c.HierarchyID == 0 }); i >= 0 {
		group = cgroups[i].Path
	}
	for dir := "/sys/fs/cgroup" + group; dir != "/"; dir = filepath.Dir(dir) {
		text, _ := os.ReadFile(dir + "/memory.max")
		if _, err := fmt.Sscan(string(text), &limit); err == nil {
			total = min(total, limit)
		}
	}
	left := total / 100 * percent
	return func(bytes uint64) (fits bool) {
		if fits = bytes <= left; fits {
			left -= bytes
		}
		return fits
	}
}

// CopyText describes a step that copies settings. It leaves out the values, which may be secrets.
func CopyText(all []database.Setting, to string) string {
	var names []string
	for _, set := range all {
		names = append(names, set.Name)
	}
	return "copy the primary's settings to " + to + ": " + strings.Join(names, ", ")
}
