package scaffold

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/app"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/host/input"
)

var configName = filepath.Base(app.DefaultConfig)

// folders is a directory that init wrote earlier.
type folders struct {
	dir  string
	text string // of the configuration
	conf config.Config
}

// findFolders returns the only cluster's directory in the working directory.
func findFolders() (string, error) {
	authorities, _ := filepath.Glob(filepath.Join("*", authorityDir))
	var dirs []string
	for _, path := range append(authorities, authorityDir) {
		if dir := filepath.Dir(path); len(inNodeDirs(dir, configName)) > 0 {
			dirs = append(dirs, dir)
		}
	}
	if len(dirs) != 1 {
		return "", hint.With(errors.New("the cluster's directory is not known"), "name the directory that solevip init wrote, as in --dir orders")
	}
	return dirs[0], nil
}

// readFolders requires that all nodes have the same configuration. It ignores the directory of a
// node that no other lists, such as a removed one.
func readFolders(dir string) (f folders, err error) {
	paths, texts, listed := inNodeDirs(dir, configName), map[string]string{}, map[string]bool{}
	nodeOf := func(path string) string { return filepath.Base(filepath.Dir(path)) }
	for _, path := range paths {
		b, err := config.Read(path)
		if err != nil {
			return f, err
		}
		texts[path] = strings.TrimSpace(strings.ReplaceAll(string(b), "\r\n", "\n"))
		for _, name := range config.NodeNames(b) {
			listed[name] = listed[name] || name != nodeOf(path)
		}
	}
	if len(paths) == 0 {
		return f, hint.With(fmt.Errorf("%s has no node's directory with a %s", dir, configName), "name the directory that solevip init wrote with --dir")
	}
	if current := slices.DeleteFunc(slices.Clone(paths), func(p string) bool { return !listed[nodeOf(p)] }); len(current) > 0 {
		paths = current
	}
	f.dir, f.text = dir, texts[paths[0]]
	for _, path := range paths {
		if texts[path] != f.text {
			return f, hint.With(fmt.Errorf("%s and %s differ; nothing was written", paths[0], path), "copy the right one to every node's directory")
		}
	}
	f.conf, err = config.Parse(paths[0], []byte(f.text+"\n"), config.Options{})
	return f, err
}

// nodes returns the names of the nodes with one of the roles.
func (f folders) nodes(roles ...config.Role) (names []string) {
	for _, n := range f.conf.Cluster.Nodes {
		if slices.Contains(roles, n.Role) {
			names = append(names, n.Name)
		}
	}
	return names
}

// inherited returns the files that a new node can take from its peers, and the names of those that
// it can't, because they differ. A file named after its own node, such as db1/db1.key, is passed on
// only if several nodes share it.
func (f folders) inherited(peers []string, node string) (files map[string]nodeFile, differing []string, err error) {
	files = map[string]nodeFile{}
	shared := map[string]bool{}
	for _, peer := range peers {
		entries, err := os.ReadDir(filepath.Join(f.dir, peer))
		if err != nil {
			return nil, nil, err
		}
		for _, e := range entries {
			path, name := filepath.Join(f.dir, peer, e.Name()), e.Name()
			info, err := os.Stat(path)
			if err != nil || !info.Mode().IsRegular() || !plainName.MatchString(name) || strings.HasPrefix(name, configName) {
				continue
			}
			content, err := input.Read(path, maxFileBytes)
			if err != nil {
				return nil, nil, err
			}
			rest, own := strings.CutPrefix(name, peer)
			switch own = own && strings.IndexAny(rest, ".-_") == 0; {
			case !own:
			case slices.Contains([]string{".crt", ".key"}, filepath.Ext(rest)) || strings.Contains(f.text, "{node}"+rest):
				name = node + rest
			case strings.Contains(f.text, name):
				own = false
			default: // A leftover such as db1.key.old may hold the peer's key.
				continue
			}
			earlier, seen := files[name]
			if seen && !bytes.Equal(earlier.content, content) {
				differing = append(differing, name)
			}
			files[name], shared[name] = nodeFile{name, content, info.Mode().Perm()}, seen || !own
		}
	}
	for name := range files {
		if !shared[name] || slices.Contains(differing, name) {
			delete(files, name)
			differing = append(differing, name)
		}
	}
	slices.Sort(differing)
	return files, slices.Compact(differing), nil
}
