package mysql

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/solevip/solevip/database/internal/mysqlbase"
	"github.com/solevip/solevip/database/local"
)

// header comes before the copy, which is a tar archive.
type header struct {
	Bytes uint64 // about how large the data are
}

// pack writes a directory as a stream.
func pack(dir string, to io.Writer) error {
	beside, err := os.OpenRoot(filepath.Dir(filepath.Dir(dir))) // the two folders below it are the server's
	if err != nil {
		return err
	}
	defer beside.Close()
	root, err := beside.OpenRoot(filepath.Join(filepath.Base(filepath.Dir(dir)), filepath.Base(dir)))
	if err != nil {
		return err
	}
	defer root.Close()
	out := &local.Framed{To: to}
	if err := json.NewEncoder(out).Encode(header{mysqlbase.SizeOf(dir)}); err != nil {
		return err
	}
	archive := tar.NewWriter(out)
	if err := errors.Join(archive.AddFS(root.FS()), archive.Close()); err != nil {
		return err
	}
	return out.Close()
}

// unpack fills a directory from such a stream, after its header.
func unpack(from io.Reader, dir *os.Root) error {
	in := &local.Unframed{From: from}
	for archive := tar.NewReader(in); ; {
		entry, err := archive.Next()
		if err == io.EOF {
			_, err := io.Copy(io.Discard, in) // fails unless the sender ended the stream
			return err
		}
		if err != nil {
			return err
		}
		if err := extract(archive, entry, dir); err != nil {
			return err
		}
	}
}

func extract(from io.Reader, entry *tar.Header, dir *os.Root) error {
	switch {
	case !filepath.IsLocal(entry.Name) || entry.Typeflag != tar.TypeDir && entry.Typeflag != tar.TypeReg:
		return fmt.Errorf("%q is not a valid file of a data directory", entry.Name)
	case entry.Typeflag == tar.TypeDir:
		return dir.Mkdir(filepath.Clean(entry.Name), 0o750)
	}
	file, err := dir.OpenFile(entry.Name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, from)
	return errors.Join(err, file.Sync(), file.Close())
}
