package local

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/solevip/solevip/test/kit/need"
)

func TestALinkReachesNoMoreThanTheServersUser(t *testing.T) {
	need.OtherUsers(t)
	const nobody = 65534
	top := t.TempDir()
	at := func(name string) string { return filepath.Join(top, name) }
	if err := errors.Join(os.Chmod(top, 0o755), os.Chmod(filepath.Dir(top), 0o755), os.Mkdir(at("data"), 0o700), os.Chown(at("data"), nobody, nobody),
		os.WriteFile(at("roots"), []byte("root's"), 0o660), os.WriteFile(at("public"), []byte("public"), 0o644), syscall.Mkfifo(at("data/pipe"), 0o666),
		os.Symlink(at("roots"), at("data/roots")), os.Symlink(at("public"), at("data/public")), os.Symlink(at("roots"), at("data/note.new")),
		os.Symlink(top, at("data/folder"))); err != nil {
		t.Fatal(err)
	}
	u := OwnerOf(at("data"))
	if text, err := u.ReadFile(at("data/public")); string(text) != "public" {
		t.Errorf("an operator's link reads %q, %v", text, err)
	}
	if text, err := u.ReadFile(at("data/roots")); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("a link to root's file reads %q, %v", text, err)
	}
	if text, err := ReadNote(at("data/roots")); err == nil {
		t.Errorf("a note that is a link reads %q", text)
	}
	if _, err := u.ReadFile(at("data/pipe")); err == nil {
		t.Error("a pipe was read")
	}
	if u.WriteFile(at("data/folder/roots"), nil) == nil || u.Remove(at("data/folder/roots")) == nil {
		t.Error("root's file was replaced or removed through a linked folder")
	}
	if err := u.WriteFile(at("data/note"), []byte("note")); err != nil {
		t.Errorf("a link in the place of the temporary file: %v", err)
	}
	if uid, _, err := Owner(at("data/note")); uid != nobody {
		t.Errorf("the new file belongs to %d, %v", uid, err)
	}
	for range 50 { // whichever thread runs this is root again
		if text, err := os.ReadFile(at("roots")); string(text) != "root's" {
			t.Fatalf("root's file reads %q, %v", text, err)
		}
		_, _ = u.ReadFile(at("data/public"))
	}
}
