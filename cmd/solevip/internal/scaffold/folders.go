package scaffold

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/clusterdir"
	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/host/input"
)

const configName = clusterdir.ConfigName

// folders is a directory that init wrote earlier.
type folders struct {
	dir  string
	text string // of the configuration
	conf config.Config
	link func() (created bool, err error)
}

// findFolders returns the only cluster's directory in the working directory.
func findFolders() (string, error) {
	below, _ := filepath.Glob(filepath.Join("*", authorityDir))
	here, _ := filepath.Glob(authorityDir)
	var dirs []string
	for _, path := range append(below, here...) {
		if dir := filepath.Dir(path); len(clusterdir.InFolders(dir, configName)) > 0 {
			dirs = append(dirs, dir)
		}
	}
	if len(dirs) != 1 {
		return "", hint.With(errors.New("the cluster's directory is not known"), "name the directory that solevip init wrote, as in --dir orders")
	}
	return dirs[0], nil
}

// readFolders requires that all nodes have the same configuration.
func readFolders(dir string) (folders, error) {
	d, err := clusterdir.Read(dir)
	if err == nil {
		err = d.RequireEqualCopies()
	}
	return folders{dir, d.Text, d.Config, d.Link}, err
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
