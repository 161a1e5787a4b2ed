package local

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/solevip/solevip/database/internal/confine"
	"github.com/solevip/solevip/internal/problem"
)

// Space is a further directory of the data, such as a tablespace. Its path is the same on every node.
type Space struct {
	ID    string `json:"ID"`    // the name of its link in [Exchange.Spaces]
	Name  string `json:"Name"`  // as people know it
	Dir   string `json:"Dir"`   // a relative one begins in the data directory
	Bytes uint64 `json:"Bytes"` // about how large it is
}

// Layout is what new data need.
type Layout struct {
	Bytes  uint64 // about how large they are, with their spaces
	Spaces []Space
	// Prefix begins the name of the server's folder in each space. Other entries there stay.
	Prefix string
}

// SpaceList is a folder with a link for each space of an exchange. The link has the space's name, and
// leads to the folder in which its new data wait.
func (e Exchange) SpaceList() string { return filepath.Join(e.Data, ".solevip-spaces") }

// prefixFile is in that folder, and has [Layout.Prefix].
const prefixFile = ".prefix"

// listedSpaces are the exchanges in the spaces of the old data and of the new ones.
func (e Exchange) listedSpaces() (all []Exchange) {
	if e.Spaces == "" {
		return nil
	}
	prefix, _ := e.tree().ReadFile(filepath.Join(e.SpaceList(), prefixFile))
	if len(prefix) == 0 {
		return nil
	}
	for _, fresh := range e.linksIn(e.SpaceList()) {
		there := e.other(filepath.Dir(fresh))
		there.only = string(prefix)
		all = append(all, there)
	}
	return all
}

// dropList deletes the list when no exchange needs it any more.
func (e Exchange) dropList() error {
	if e.Pending() {
		return nil
	}
	return e.removeAll(e.SpaceList())
}

// linksIn has the targets of a folder's links by their names.
func (e Exchange) linksIn(folder string) map[string]string {
	out := map[string]string{}
	entries, _ := e.user().ReadDir(folder)
	for _, entry := range entries {
		if target, err := os.Readlink(filepath.Join(folder, entry.Name())); err == nil && filepath.IsAbs(target) {
			out[entry.Name()] = filepath.Clean(target)
		}
	}
	return out
}

// SpaceDirs are the directories of the present data's spaces outside the data directory.
func (e Exchange) SpaceDirs() []string {
	if e.Spaces == "" {
		return nil
	}
	dirs := slices.Sorted(maps.Values(e.linksIn(filepath.Join(e.Data, e.Spaces))))
	return slices.DeleteFunc(dirs, func(dir string) bool { return e.inside(dir) != "" })
}

// inside is the path of a space from the data directory, or "" if it is elsewhere.
func (e Exchange) inside(dir string) string {
	if filepath.IsLocal(dir) {
		return dir
	}
	if name := e.rel(dir); filepath.IsLocal(name) {
		return name
	}
	return ""
}

// Staged is the folder in which a space's new data wait.
func (e Exchange) Staged(s Space) string {
	if name := e.inside(s.Dir); name != "" {
		return filepath.Join(e.Fresh(), name)
	}
	return e.other(s.Dir).Fresh()
}

// Lacks says why a space can't be on this machine, as a [problem.Problem]. solevip makes no such
// directory: its disk may only not be mounted.
func (e Exchange) Lacks(s Space) error {
	if e.inside(s.Dir) != "" {
		return nil
	}
	owner, group, err := e.user().IDs()
	if err != nil {
		return err
	}
	p := problem.Problem{
		Code: problem.TablespaceMissing, Remedy: "mount its disk, if it has one, then",
		Command: problem.Command("install", "-d", "-m", "700",
			"-o", confine.UserName(owner), "-g", strconv.Itoa(group), s.Dir),
	}
	what := "the directory " + s.Dir + " of the tablespace " + cmp.Or(s.Name, s.ID)
	switch other, _, err := Owner(s.Dir); {
	case err != nil:
		p.What = what + " is missing on this node"
	case other != owner:
		p.What = what + " doesn't belong to " + confine.UserName(owner)
	default:
		return nil
	}
	return p
}

// Prepare makes the empty folders for new data, for the owner of the old ones. It fails if a space
// can't be here, or a disk has no room beside the old data.
func (e Exchange) Prepare(l Layout) error {
	if err := e.fits(l); err != nil {
		return err
	}
	if err := e.mkdir(e.Fresh()); err != nil || e.Spaces == "" {
		return err
	}
	dirs := map[string]string{} // by directory, the name of its link
	for n, dir := range e.SpaceDirs() {
		dirs[dir] = ".old-" + strconv.Itoa(n)
	}
	for _, s := range l.Spaces {
		if e.inside(s.Dir) == "" {
			dirs[filepath.Clean(s.Dir)] = linkName(s)
		} else if err := e.mkdir(e.Staged(s)); err != nil {
			return err
		}
	}
	err := cmp.Or(e.removeAll(e.SpaceList()), e.mkdir(e.SpaceList()),
		e.user().WriteFile(filepath.Join(e.SpaceList(), prefixFile), []byte(l.Prefix)))
	for dir, name := range dirs {
		err = errors.Join(err, e.link(filepath.Join(e.SpaceList(), name), e.other(dir).Fresh()))
	}
	return cmp.Or(err, e.sync(e.Data), e.each(func(there Exchange) error {
		return errors.Join(there.removeAll(there.Fresh()), there.mkdir(there.Fresh()))
	}))
}

// linkName is the space's name, unless no file in the list may have that.
func linkName(s Space) string {
	if s.Name == "" || strings.HasPrefix(s.Name, ".") || strings.Contains(s.Name, "/") {
		return s.ID
	}
	return s.Name
}

func (e Exchange) fits(l Layout) error {
	needs := map[string]uint64{e.Data: l.Bytes}
	for _, s := range l.Spaces {
		if e.inside(s.Dir) != "" {
			continue
		}
		if err := e.Lacks(s); err != nil {
			return err
		}
		if found := withPrefix(s.Dir, l.Prefix); len(found) > 0 && !slices.Contains(e.SpaceDirs(), filepath.Clean(s.Dir)) {
			return fmt.Errorf("the tablespace %s would overwrite %s, which is not part of this server's data; move that away", s.Name, found[0])
		}
		needs[s.Dir], needs[e.Data] = s.Bytes, needs[e.Data]-min(s.Bytes, needs[e.Data])
	}
	byDisk := map[uint64]uint64{}
	for dir, bytes := range needs {
		disk, _ := diskOf(dir)
		byDisk[disk] += bytes + bytes/10
	}
	for _, dir := range slices.Sorted(maps.Keys(needs)) {
		disk, _ := diskOf(dir)
		if room, _, err := Free(dir); err == nil && room < byDisk[disk] {
			return fmt.Errorf("the disk of %s has %d MB left, and the base backup needs %d MB in addition to the old data", dir, room>>20, byDisk[disk]>>20)
		}
	}
	return nil
}

// Attach gives the new data their link to a space.
func (e Exchange) Attach(s Space) error {
	if !filepath.IsAbs(s.Dir) {
		return nil
	}
	return e.link(filepath.Join(e.Fresh(), e.Spaces, s.ID), s.Dir)
}

// ShareLostAndFound gives the empty folder lost+found of each mount point to the server's user.
// Programs that read all of a server's directories fail at one that only root may open.
func (e Exchange) ShareLostAndFound() {
	all := []Exchange{e}
	if there, linked := e.behindLink(); linked {
		all = append(all, there)
	}
	for _, dir := range e.SpaceDirs() {
		all = append(all, e.other(dir))
	}
	for _, disk := range all {
		// If it stays root's, that program names it.
		_ = disk.tree().GiveEmpty(filepath.Join(disk.Data, lostAndFound))
	}
}
