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
	"github.com/solevip/solevip/durable"
)

// header comes before the copy, which is a tar archive.
type header struct {
	Bytes uint64 // about how large the data are
}

// pack writes a directory as a stream.
func pack(dir string, to io.Writer) error {
	out := &local.Framed{To: to}
	if err := json.NewEncoder(out).Encode(header{mysqlbase.SizeOf(dir)}); err != nil {
		return err
	}
	archive := tar.NewWriter(out)
	if err := errors.Join(archive.AddFS(os.DirFS(dir)), archive.Close()); err != nil {
		return err
	}
	return out.Close()
}

// unpack creates a directory from such a stream, and returns when it is on the disk.
func unpack(from io.Reader, dir string) error {
	in := &local.Unframed{From: from}
	var h header
	if err := in.Header(&h); err != nil {
		return err
	}
	if err := mysqlbase.Room(filepath.Dir(dir), h.Bytes); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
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

func extract(from io.Reader, entry *tar.Header, dir string) error {
	path := filepath.Join(dir, entry.Name)
	switch {
	case !filepath.IsLocal(entry.Name) || entry.Typeflag != tar.TypeDir && entry.Typeflag != tar.TypeReg:
		return fmt.Errorf("%q is no file of a data directory", entry.Name)
	case entry.Typeflag == tar.TypeDir:
		return os.Mkdir(path, 0o750)
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, from)
	return errors.Join(err, file.Sync(), file.Close(), durable.SyncDir(filepath.Dir(path)))
}
