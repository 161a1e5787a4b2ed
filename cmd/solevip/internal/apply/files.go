package apply

import (
	"bytes"
	"context"
	"crypto/sha1"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/cmd/solevip/internal/perm"
	"github.com/solevip/solevip/internal/problem"
)

// recordName is the file on a node that has the checksums of what was deployed, by name. The
// Ansible playbook keeps the same record, so the two can take turns.
const recordName = ".ansible.json"

func checksum(content []byte) string { return fmt.Sprintf("%x", sha1.Sum(content)) }

// change is what must be written on a node.
type change struct {
	// files are the wanted ones that the node lacks, or has in another form.
	files []string
	// edited are those of files whose present content was not deployed by apply or the playbook.
	edited []string
	// record is the new record, or nil if it stays.
	record []byte
}

func compareFiles(wanted, present map[string]clusterdir.File) (c change) {
	var recorded map[string]string
	_ = json.Unmarshal(present[recordName].Content, &recorded) // without a record, every difference is an edit
	record := map[string]string{}
	maps.Copy(record, recorded)
	for _, name := range slices.Sorted(maps.Keys(wanted)) {
		want := wanted[name]
		have, exists := present[name]
		equal := exists && bytes.Equal(want.Content, have.Content)
		if !equal || want.Executable && !have.Executable {
			c.files = append(c.files, name)
		}
		if exists && !equal && recorded[name] != checksum(have.Content) {
			c.edited = append(c.edited, name)
		}
		record[name] = checksum(want.Content)
	}
	if !maps.Equal(record, recorded) {
		c.record, _ = json.Marshal(record) // a map of strings can't fail
	}
	return c
}

// stagedFile is a file that has been uploaded to a node's scratch directory.
type stagedFile struct {
	name string
	clusterdir.File
	previous *clusterdir.File // nil if the node has none
	edited   bool
}

// stage uploads a change. The scripts of [stagedFiles] find each file by its index.
func stage(ctx context.Context, n *node, c change) (stagedFiles, error) {
	var all stagedFiles
	for _, name := range c.files {
		all = append(all, stagedFile{name: name, File: n.wanted[name], edited: slices.Contains(c.edited, name)})
	}
	if c.record != nil {
		all = append(all, stagedFile{name: recordName, File: clusterdir.File{Content: c.record}})
	}
	for i, f := range all {
		if previous, exists := n.present[f.name]; exists {
			all[i].previous = &previous
		}
		if _, err := n.run(ctx, fmt.Sprintf(`cat >"$scratch/new.%d"`, i), f.Content...); err != nil {
			return nil, err
		}
	}
	return all, nil
}

type stagedFiles []stagedFile

// eachFile repeats a script for each file, with the variables file, temporary, new and old. A
// temporary file is beside its file, so that it can be renamed, and has the right SELinux label.
func (all stagedFiles) eachFile(script func(stagedFile) string) string {
	var b strings.Builder
	for i, f := range all {
		fmt.Fprintf(&b, "file=%s temporary=%s new=$scratch/new.%d old=$scratch/old.%[3]d\n%s\n",
			problem.Command("./"+f.name),
			problem.Command("./"+path.Dir(f.name)+"/.apply-"+path.Base(f.name)), i, script(f))
	}
	return b.String()
}

// prepare writes the temporary files below the working directory. A replaced file keeps its owner
// and its mode, as with scp. A new one is root's alone, unless it is a program.
func (all stagedFiles) prepare() string {
	return all.eachFile(func(f stagedFile) string {
		script := `rm -f "$temporary"; cp -p "$file" "$temporary"`
		if f.previous == nil {
			script = `install -D -m 0600 /dev/null "$temporary"`
		}
		script += "\n" + `cat "$new" >"$temporary"`
		if f.Executable && (f.previous == nil || !f.previous.Executable) {
			script += "\n" + `chmod 0755 "$temporary"`
		}
		return script
	})
}

func (all stagedFiles) rename() string {
	return all.eachFile(func(stagedFile) string { return `mv -f "$temporary" "$file"` })
}

// refuseLinkedFolder keeps a draft from reaching the real files through a link to a directory.
const refuseLinkedFolder = `case $(realpath -m "${file%/*}")/ in "$(realpath .)"/*) ;;
	*) echo "a link leads ${file#./} out of the configuration's directory" >&2; exit 1 ;; esac`

// draft makes $scratch/etc a copy of the node's directory with the change.
func (all stagedFiles) draft() string {
	return `rm -rf "$scratch/etc"
		if [ -d ` + perm.ConfigDir + ` ]; then cp -a ` + perm.ConfigDir + `/. "$scratch/etc"
		else mkdir -m 0750 "$scratch/etc"; fi
		cd "$scratch/etc"
		` + all.eachFile(func(stagedFile) string { return refuseLinkedFolder }) + all.prepare() + all.rename()
}

func hasContent(f clusterdir.File) string {
	return `[ "$(sha1sum <"$file")" = "` + checksum(f.Content) + `  -" ]`
}

// place puts the files into the node's directory, unless one was changed since the survey. Its input
// is a script that undoes this, and that runs if the connection ends before it is disarmed.
func (all stagedFiles) place(now time.Time) string {
	return "[ -d " + perm.ConfigDir + " ] || mkdir -m 0750 " + perm.ConfigDir + "\ncd " + perm.ConfigDir + "\n" +
		all.eachFile(func(f stagedFile) string {
			const refuse = ` || { echo "$PWD/${file#./} has just been changed by somebody else" >&2; exit 1; }`
			if f.previous == nil {
				return `[ ! -e "$file" ]` + refuse
			}
			return hasContent(*f.previous) + refuse + "\n" + `cp -a "$file" "$old"`
		}) +
		all.eachFile(func(f stagedFile) string {
			if !f.edited {
				return ""
			}
			return `cp -a "$file" "$file.` + now.Format("20060102-150405") + `~"`
		}) +
		all.prepare() + all.eachFile(func(stagedFile) string { return `sync "$temporary"` }) +
		`cat >"$scratch/undo"` + "\n" + all.rename() + "sync ."
}

// restore puts the previous files back, except for one that was changed again.
func (all stagedFiles) restore() string {
	return "cd " + perm.ConfigDir + "\n" + all.eachFile(func(f stagedFile) string {
		back := `cp -a "$old" "$temporary"; sync "$temporary" || true; mv -f "$temporary" "$file"`
		if f.previous == nil {
			back = `rm "$file"`
		}
		return "if " + hasContent(f.File) + "; then " + back + "; fi"
	}) + "sync .\n"
}
