package wire

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/api"
	"github.com/solevip/solevip/arbiter/etcd"
	"github.com/solevip/solevip/cmd/solevip/internal/reload"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/fence"
	"github.com/solevip/solevip/internal/problem"
)

// away is what keeps groups away from this machine; nothing for whoever only looks.
func (w *Wiring) away() reload.Excluded {
	if w.source == nil {
		return nil
	}
	return w.source.Excluded()
}

// isBack reports whether the daemon is built from a former file, with something up. That has worked, so what has changed on the machine since is
// no reason to end: an address would go with it.
func (w *Wiring) isBack() bool { return w.source != nil && w.source.RolledBack() }

// doWithout reports whether a part that can't be made is left out, and has the status say so.
func (w *Wiring) doWithout(what string, err error) bool {
	if err == nil || !w.isBack() {
		return false
	}
	w.lack(problem.PartMissing, "the daemon does without "+what, err)
	return true
}

// lack has the log and the status say how the daemon gets by.
func (w *Wiring) lack(code api.Code, how string, err error) {
	p := api.Problem{
		Code: code, Node: w.Node, What: fmt.Sprintf("%s: %v", how, err),
		Remedy: "mend it, then", Command: problem.Solevip("reload"), RunOn: w.Node,
	}
	w.log.Error(p.String())
	w.lacks = append(w.lacks, p)
}

// unmade is a fence device that can't be made. Its level must not count as proof without it.
type unmade struct{ err error }

func (unmade) Name() string { return "a device that can't be used" }

func (u unmade) Status(context.Context, fence.Shot) (fence.PowerState, error) {
	return fence.PowerUnknown, u.err
}

func (u unmade) Off(context.Context, fence.Shot) error { return u.err }

// tlsFiles are the files of a section for this node. When those of a former file don't fit any more, they are used as they were.
func (w *Wiring) tlsFiles(section string, t config.TLS) config.TLS {
	t = t.For(w.Node)
	if t.CA == "" || !w.isBack() || w.source.PreviousTexts() == nil {
		return t
	}
	unfit := fits(section, t)
	if unfit == nil {
		return t
	}
	was := t
	for ending, path := range map[string]*string{"ca": &was.CA, "crt": &was.Cert, "key": &was.Key} {
		text, kept := w.source.PreviousTexts().Files[*path]
		if !kept {
			continue
		}
		*path = filepath.Join(w.Flags.RunDir, "in-force."+section+"."+ending)
		if err := os.WriteFile(*path, text, 0o600); err != nil {
			w.log.Error("a former certificate is not restored", "error", err)
			return t
		}
	}
	w.lack(problem.PartMissing, "the daemon uses the files of "+section+" as they were", unfit)
	return was
}

// fits says why nothing can be connected with a section's files.
func fits(section string, t config.TLS) error {
	if section == EtcdTLS {
		return etcd.TLS{CA: t.CA, Cert: t.Cert, Key: t.Key}.Check()
	}
	_, err := loadCertificate(section, t)
	return err
}
