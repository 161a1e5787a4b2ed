// Package clusterdir reads the directory that "solevip init" writes: one configuration file, and a
// folder for each node with what belongs in that node's /etc/solevip.
//
// The configuration in a node's folder is a link to the cluster's. A directory may also have only
// copies in the folders, which [Dir.Link] turns into links if they are equal.
package clusterdir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/cmd/solevip/internal/keyrules"
	"github.com/solevip/solevip/config"
	"github.com/solevip/solevip/internal/host/durable"
	"github.com/solevip/solevip/internal/problem"
)

const (
	// ConfigName is the name of the configuration file, in the directory and on the nodes.
	ConfigName = "solevip.yaml"
	// Authority is the folder of the certificate authority. Package cert refuses a node of this name.
	Authority = "ca"
)

// Dir is a cluster's directory.
type Dir struct {
	Path   string
	Config config.Config
	// Source is the file that Config was read from, and Text is its text.
	Source, Text string
	// Differing is a node's copy of the configuration that differs from Source, or "". Such copies
	// agree on all that must be equal on the nodes.
	Differing string
}

// Read reads a cluster's configuration. It ignores the folder of a node that is not listed, such as
// a removed one.
func Read(path string) (d Dir, err error) {
	d = Dir{Path: path, Source: filepath.Join(path, ConfigName)}
	_, err = os.Lstat(d.Source)
	single := !errors.Is(err, fs.ErrNotExist)
	if !single {
		if d.Source, err = findCopy(path); err != nil {
			return d, err
		}
	}
	if d.Text, err = readText(d.Source); err != nil {
		return d, err
	}
	if d.Config, err = config.Parse(d.Source, []byte(d.Text), config.Options{}); err != nil {
		return d, err
	}
	for _, n := range d.Config.Cluster.Nodes {
		own := filepath.Join(path, n.Name, ConfigName)
		text, err := readText(own)
		switch {
		case errors.Is(err, fs.ErrNotExist), err == nil && text == d.Text:
			continue
		case err != nil:
			return d, err
		case single:
			return d, hint.With(fmt.Errorf("%s and %s differ", d.Source, own),
				"put the right text into "+d.Source+", and delete the copies: rm "+
					problem.Command(path)+"/*/"+ConfigName)
		}
		conf, err := config.Parse(own, []byte(text), config.Options{})
		if err != nil {
			return d, err
		}
		if d.Differing = own; !maps.Equal(keyrules.Shared(conf), keyrules.Shared(d.Config)) {
			return d, d.RequireEqualCopies()
		}
	}
	return d, nil
}

// RequireEqualCopies fails if a node has a configuration of its own.
func (d Dir) RequireEqualCopies() error {
	if d.Differing == "" {
		return nil
	}
	return hint.With(fmt.Errorf("%s and %s differ", d.Source, d.Differing),
		"move the right one to "+filepath.Join(d.Path, ConfigName)+", and delete the other copies")
}

// readText ignores what editors change without being asked.
func readText(path string) (string, error) {
	text, err := config.Read(path)
	return strings.TrimRight(string(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))), "\n") + "\n", err
}

// findCopy returns the configuration of a node that another node lists.
func findCopy(dir string) (string, error) {
	paths, listed := InFolders(dir, ConfigName), map[string]bool{}
	if len(paths) == 0 {
		return "", hint.With(fmt.Errorf("%s has no %s, and no node's directory with one", dir, ConfigName),
			"name the directory that solevip init wrote")
	}
	nodeOf := func(path string) string { return filepath.Base(filepath.Dir(path)) }
	for _, path := range paths {
		text, _ := config.Read(path) // Read reports an error in a file that counts
		for _, name := range config.NodeNames(text) {
			listed[name] = listed[name] || name != nodeOf(path)
		}
	}
	// A removed node's own copy lists the others, but no other lists it.
	return paths[max(0, slices.IndexFunc(paths, func(path string) bool { return listed[nodeOf(path)] }))], nil
}

// InFolders returns a file's path in each subdirectory that has a configuration file.
func InFolders(dir, name string) (paths []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		folder := filepath.Join(dir, e.Name())
		if _, err := os.Stat(filepath.Join(folder, ConfigName)); err == nil {
			paths = append(paths, filepath.Join(folder, name))
		}
	}
	return paths
}

// Link gives the directory one configuration file, to which the nodes' folders link. It reports
// whether that file is new. Differing copies stay as they are.
func (d Dir) Link() (created bool, err error) {
	if d.Differing != "" {
		return false, nil
	}
	if single := filepath.Join(d.Path, ConfigName); d.Source != single {
		if info, err := os.Lstat(d.Source); err != nil || !info.Mode().IsRegular() {
			return false, err // the operator has made links of another kind
		}
		content, err := os.ReadFile(d.Source)
		if err == nil {
			err = durable.WriteFile(single, content)
		}
		if created = err == nil; !created {
			return false, err
		}
	}
	target, err := filepath.EvalSymlinks(filepath.Join(d.Path, ConfigName))
	for _, n := range d.Config.Cluster.Nodes {
		folder := filepath.Join(d.Path, n.Name)
		own, _ := filepath.EvalSymlinks(filepath.Join(folder, ConfigName))
		if info, missing := os.Lstat(folder); err == nil && missing == nil && info.IsDir() && own != target {
			err = LinkConfig(folder)
		}
	}
	return created, err
}

// LinkConfig makes the configuration in a node's folder a link to the cluster's.
func LinkConfig(folder string) error {
	own := filepath.Join(folder, ConfigName)
	if err := os.Remove(own); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.Symlink(filepath.Join("..", ConfigName), own)
}
