package local

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/database/failpoint"
)

// retire carries out the order of KeepOld. From then on the old data can't come back.
func (e Exchange) retire() error {
	name, err := e.tree().ReadFile(e.order())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	for _, disk := range append([]Exchange{e}, e.disks()...) {
		if entries, err := disk.list(disk.old()); len(entries) == 0 && (err == nil || errors.Is(err, fs.ErrNotExist)) {
			continue
		}
		kept := filepath.Join(disk.Data, disk.insidePrefix()+filepath.Base(string(name)))
		if err := errors.Join(disk.rename(disk.old(), kept), disk.sync(disk.Data)); err != nil {
			return err
		}
	}
	failpoint.Reach("local.exchange.old-data-kept")
	_ = e.moveOut(Exchange.moveTo) // they are as safe inside, and Kept finds them there
	return errors.Join(e.removeAll(e.order()), e.sync(e.Data))
}

// MoveKeptOut moves old data out of the server's directories that no rename could. It copies them,
// which takes time. That is for servers whose tools would send or delete all that is in a directory.
func (e Exchange) MoveKeptOut() error {
	err := e.moveOut(Exchange.moveAcrossDisks)
	if left := e.keptWithin(); len(left) > 0 {
		return errors.Join(fmt.Errorf("old data are kept inside the data directory or a directory that belongs to it; move them elsewhere, or delete them: %s",
			strings.Join(left, ", ")), err)
	}
	return nil
}

// mover takes an entry out of an exchange's directory.
type mover func(from Exchange, path string, into Exchange, to string) error

// moveOut puts each folder of old data beside the data directory, and then gathers its parts from
// the other disks.
func (e Exchange) moveOut(move mover) (err error) {
	for _, kept := range e.keptInside() {
		if err := e.relink(kept); err != nil {
			return err
		}
		moved := slices.ContainsFunc(e.besides(), func(place string) bool {
			return e.moveBeside(kept, place, Exchange.moveTo) == nil
		})
		if !moved {
			err = errors.Join(err, e.moveBeside(kept, e.Data, move))
		}
	}
	for _, place := range e.besides() {
		for _, kept := range withPrefix(filepath.Dir(place), filepath.Base(place)+besideInfix) {
			for link, part := range e.linksOf(kept) {
				err = errors.Join(err, e.gather(kept, link, part, move))
			}
		}
	}
	return err
}

func (e Exchange) moveBeside(kept, place string, move mover) error {
	to := KeptPath(place, e.nameOf(kept))
	if e.parentOf(to).tree().Check() != nil { // root may do no more there than this rename
		from := filepath.Join(place, filepath.Base(kept))
		if e.other(place).tree().MoveBeside(from, besideInfix+e.nameOf(kept)) == nil {
			return nil
		}
	}
	return move(e, kept, e.parentOf(to), to)
}

// linksOf has the targets of the links by which a folder of old data reaches other disks.
func (e Exchange) linksOf(kept string) map[string]string {
	out := map[string]string{}
	if target, err := os.Readlink(filepath.Join(kept, e.Linked)); err == nil && e.Linked != "" {
		out[e.Linked] = target
	}
	if e.Spaces != "" {
		for id, target := range e.linksIn(filepath.Join(kept, e.Spaces)) {
			out[filepath.Join(e.Spaces, id)] = target
		}
	}
	return out
}

// relink has the links of old data lead to their own parts, and no longer to the files of the
// running server.
func (e Exchange) relink(kept string) (err error) {
	links := e.linksOf(kept)
	if delete(links, e.Linked); e.Linked != "" {
		if there, linked := e.behindLink(); linked {
			links[e.Linked] = there.Data
		}
	}
	for link, dir := range links {
		path, part := filepath.Join(kept, link), filepath.Join(dir, e.other(dir).insidePrefix()+e.nameOf(kept))
		switch info, missing := os.Lstat(path); {
		case IsOldData(dir) || missing == nil && info.IsDir():
		case link != e.Linked && e.inside(dir) != "":
			err = errors.Join(err, e.link(path, filepath.Join("..", e.inside(dir))))
		default:
			err = errors.Join(err, e.link(path, part))
		}
	}
	return err
}

// gather takes a part of old data out of the server's directory on another disk. A space's goes
// beside that directory if it can: the data's disk may be too small for it.
func (e Exchange) gather(kept, link, part string, move mover) error {
	there, beside := e.other(filepath.Dir(part)), e.parentOf(kept)
	if !strings.HasPrefix(filepath.Base(part), there.insidePrefix()) {
		return nil
	}
	if beside.tree().Check() != nil { // the folder itself is the user's
		beside = e.other(kept)
	}
	name := "solevip-" + filepath.Base(link)
	into := func(move mover) error { return move(there, part, beside, filepath.Join(kept, name)) }
	target, err := filepath.Rel(filepath.Dir(link), name)
	switch own := KeptPath(there.Data, there.nameOf(part)); {
	case !exists(part) && exists(own):
		target = own
	case !exists(part), into(Exchange.moveTo) == nil:
	case link != e.Linked && there.moveBeside(part, there.Data, Exchange.moveTo) == nil:
		target = own
	default:
		err = into(move)
	}
	if err != nil {
		return err
	}
	return beside.link(filepath.Join(kept, link), target)
}

// moveAcrossDisks copies a folder, and then deletes it. Each of the two is whole while it has its name.
func (e Exchange) moveAcrossDisks(path string, into Exchange, to string) error {
	if e.moveTo(path, into, to) == nil {
		return nil
	}
	if _, err := os.Lstat(to); err != nil { // otherwise a crash came after the copy
		if err := e.copyWhole(path, into, to); err != nil {
			return err
		}
	}
	if err := errors.Join(e.removeAll(e.gone()), e.rename(path, e.gone()), e.sync(e.Data)); err != nil {
		return err
	}
	return e.removeAll(e.gone())
}

// copyWhole fills at most half of the free room: the other disk may be the system's.
func (e Exchange) copyWhole(path string, into Exchange, to string) error {
	dir := filepath.Dir(to)
	partial := filepath.Join(dir, ".solevip-partial-"+filepath.Base(to))
	if err := into.removeAll(partial); err != nil {
		return err
	}
	room, _, err := Free(dir)
	if err != nil {
		return err
	}
	if need := sizeOf(path); need > room/2 {
		return fmt.Errorf("%s has %d MB, too much for the disk of %s", path, need>>20, dir)
	}
	if err := e.tree().Copy(path, into.tree(), partial); err != nil {
		return errors.Join(err, into.removeAll(partial))
	}
	return errors.Join(into.rename(partial, to), into.sync(dir))
}
