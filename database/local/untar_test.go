package local

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"testing"
)

type archived struct {
	tar.Header
	content []byte
}

func archivedFile(name string, content []byte) archived {
	return archived{tar.Header{Name: name, Typeflag: tar.TypeReg, Mode: 0o4666, Size: int64(len(content))}, content}
}

func archivedEntry(kind byte, name, target string) archived {
	return archived{Header: tar.Header{Name: name, Typeflag: kind, Mode: 0o700, Linkname: target}}
}

func frameArchive(t *testing.T, entries ...archived) []byte {
	var stream bytes.Buffer
	framed := &Framed{To: &stream}
	archive := tar.NewWriter(framed)
	for _, entry := range entries {
		must(t, archive.WriteHeader(&entry.Header))
		_, err := archive.Write(entry.content)
		must(t, err)
	}
	must(t, errors.Join(archive.Close(), framed.Close()))
	return stream.Bytes()
}

func newEmptyExchange(t *testing.T) Exchange {
	e := Exchange{Data: t.TempDir(), Spaces: "spaces"}
	must(t, e.Prepare(Layout{}))
	return e
}

func TestUntarWritesEachByte(t *testing.T) {
	large := make([]byte, writeBehind+copyBuffer+1)
	_, err := rand.NewChaCha8([32]byte{}).Read(large)
	must(t, err)
	files := map[string][]byte{"empty": nil, "spaces/small": []byte("row"), "large": large}
	entries := []archived{
		archivedEntry(tar.TypeDir, "./spaces/", ""), archivedEntry(tar.TypeSymlink, "spaces/1/", "/far"),
	}
	for name, content := range files {
		entries = append(entries, archivedFile(name, content))
	}
	e := newEmptyExchange(t)
	must(t, e.Untar(t.Context(), bytes.NewReader(frameArchive(t, entries...))))
	for name, want := range files {
		got, err := os.ReadFile(e.Fresh() + "/" + name)
		must(t, err)
		info, err := os.Stat(e.Fresh() + "/" + name)
		must(t, err)
		if !bytes.Equal(got, want) || info.Mode()&^0o640 != 0 {
			t.Errorf("%s has %d bytes and the mode %v, want its %d bytes", name, len(got), info.Mode(), len(want))
		}
	}
	if target, err := os.Readlink(e.Fresh() + "/spaces/1"); target != "/far" {
		t.Errorf("the link leads to %q: %v", target, err)
	}
}

func TestUntarWritesNothingOutside(t *testing.T) {
	outside := t.TempDir()
	spaces := archivedEntry(tar.TypeDir, "spaces", "")
	linkTo := func(target string) archived { return archivedEntry(tar.TypeSymlink, "spaces/1", target) }
	for name, entries := range map[string][]archived{
		"an absolute name": {archivedFile(outside+"/file", nil)},
		"a parent":         {archivedFile("../file", nil)},
		"a stray link":     {archivedEntry(tar.TypeSymlink, "link", outside)},
		"a hard link":      {archivedFile("file", nil), archivedEntry(tar.TypeLink, "link", "file")},
		"a device":         {archivedEntry(tar.TypeChar, "device", "")},
		"through a link":   {spaces, linkTo(outside), archivedFile("spaces/1/file", nil)},
		"onto a link":      {spaces, linkTo(outside + "/file"), archivedFile("spaces/1", nil)},
	} {
		e := newEmptyExchange(t)
		err := e.Untar(t.Context(), bytes.NewReader(frameArchive(t, entries...)))
		if err == nil || exists(outside+"/file") || exists(e.Data+"/file") {
			t.Errorf("%s: the error is %v, or a file was written outside", name, err)
		}
	}
}

func TestUntarRefusesAStreamThatBreaksOff(t *testing.T) {
	stream := frameArchive(t, archivedFile("a", []byte("row")), archivedFile("b", nil))
	e := newEmptyExchange(t)
	for length := range len(stream) {
		if err := e.Untar(t.Context(), bytes.NewReader(stream[:length])); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("after %d of %d bytes, the error is %v", length, len(stream), err)
		}
	}
}
