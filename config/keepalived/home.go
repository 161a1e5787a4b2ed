package keepalived

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
)

// home is where a router's files are, seen from here. Whoever imports several routers has copied their files to one place; an absolute
// path in one of them means the router's file, and never the one that this machine has there.
type home struct {
	folder string // of the router's keepalived.conf, here
	there  string // and on the router
	root   string // what the router's / is here; only where the whole path was copied
	copied bool
}

// usual is where keepalived's configuration is.
const usual = "/etc/keepalived"

func homeOf(path string) home {
	folder, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		folder = filepath.Dir(path)
	}
	if root, within, found := strings.CutLast(folder+"/", usual+"/"); found {
		return home{folder: folder, there: filepath.Clean(usual + "/" + within), root: root, copied: root != ""}
	}
	return home{folder: folder, there: usual, root: folder, copied: true}
}

// here finds where the router's file, or a pattern of files, is to be looked for.
func (h home) here(path string) []string {
	if !h.copied {
		return []string{path}
	}
	var out []string
	if within, ok := strings.CutPrefix(path, h.there+"/"); ok {
		out = append(out, filepath.Join(h.folder, within))
	}
	if strings.HasPrefix(path, h.folder+"/") { // keepalived's own folder may be another than the usual one
		out = append(out, path)
	}
	return append(out, filepath.Join(h.root, path))
}

// text returns the copy of a router's text file, or "". It reads only below the copied directory,
// because any other file is this machine's own, even if a link leads there.
func (h home) text(path string, o Options) string {
	resolved := func(path string) string {
		target, _ := filepath.EvalSymlinks(path)
		return cmp.Or(target, path)
	}
	for _, place := range h.here(filepath.Clean(path)) {
		if !strings.HasPrefix(resolved(place), resolved(cmp.Or(h.root, h.folder))+"/") {
			continue
		}
		if b, err := o.Read(place); err == nil && !slices.Contains(b, 0) {
			return string(b)
		}
	}
	return ""
}

// onRouter is what the router calls a folder.
func (h home) onRouter(folder string) string {
	full, err := filepath.Abs(folder)
	if err != nil || !h.copied {
		return full
	}
	if within, ok := strings.CutPrefix(full+"/", h.folder+"/"); ok {
		return filepath.Join(h.there, within)
	}
	return filepath.Join("/", strings.TrimPrefix(full, h.root))
}
