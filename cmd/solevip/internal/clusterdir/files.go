package clusterdir

import (
	"bytes"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/solevip/solevip/cmd/solevip/internal/hint"
	"github.com/solevip/solevip/internal/cert"
	"github.com/solevip/solevip/internal/host/input"
)

// maxFileBytes leaves room for a program, such as a fence agent.
const maxFileBytes = 64 << 20

// File is one of a node's files.
type File struct {
	Content    []byte
	Executable bool
}

// Files returns what belongs in a node's /etc/solevip, by relative path. It leaves out hidden files
// and editors' backups, and fails if a file has the key of a certificate authority.
func (d Dir) Files(node string) (map[string]File, error) {
	folder, files := filepath.Join(d.Path, node), map[string]File{}
	if _, err := os.Stat(folder); errors.Is(err, fs.ErrNotExist) {
		return nil, hint.With(fmt.Errorf("%s lists the node %s, but there is no directory %s", d.Source, node, folder),
			"take the node out of that file, and add it with solevip init --add or --add-arbiter")
	}
	authorityKey, _ := input.PEM(filepath.Join(d.Path, Authority, cert.AuthorityKey)) // it may be kept elsewhere
	err := fs.WalkDir(os.DirFS(folder), ".", func(name string, e fs.DirEntry, err error) error {
		ignored := name != "." && (strings.HasPrefix(e.Name(), ".") || strings.HasSuffix(name, "~"))
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", folder, err)
		case ignored && e.IsDir():
			return fs.SkipDir
		case ignored || e.IsDir():
			return nil
		}
		path := filepath.Join(folder, name)
		files[name], err = readFile(path)
		if strings.EqualFold(e.Name(), cert.AuthorityKey) || sharesBlock(files[name].Content, authorityKey) {
			return hint.With(fmt.Errorf("%s has the key of a certificate authority, which no node may get", path),
				"take it out of "+folder)
		}
		return err
	})
	if _, own := files[ConfigName]; err == nil && !own {
		files[ConfigName], err = readFile(d.Source)
	}
	return files, err
}

func readFile(path string) (File, error) {
	info, err := os.Stat(path)
	if err != nil {
		return File{}, err
	}
	if !info.Mode().IsRegular() {
		return File{}, fmt.Errorf("%s is not a regular file", path)
	}
	content, err := input.Read(path, maxFileBytes)
	return File{content, info.Mode()&0o100 != 0 && filepath.Base(path) != ConfigName}, err
}

// sharesBlock reports whether a file has the first PEM block of a key.
func sharesBlock(file, key []byte) bool {
	wanted, _ := pem.Decode(key)
	rest, _ := input.DecodePEM(file) // a file that is no text has no block
	for wanted != nil {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if bytes.Equal(block.Bytes, wanted.Bytes) {
			return true
		}
	}
	return false
}
