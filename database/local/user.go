package local

import (
	"os"

	"github.com/solevip/solevip/database/internal/confine"
)

// User is the owner of a data directory, who can put a link in the place of any file there. So root
// reads and writes those files with that user's rights: a link works, and reaches nothing more than
// the server does.
type User struct{ confined confine.User }

// OwnerOf is the user who owned a directory when this process first used it. Its methods fail for a
// directory of root's that another user could have put there.
func OwnerOf(dir string) User { return User{confine.To(dir)} }

// Do runs a function whose file operations have the user's rights. Goroutines and programs that it
// starts don't have them.
func (u User) Do(operations func() error) error { return u.confined.Do(operations) }

// OpenFile opens a regular file. It doesn't wait for the other end of a pipe.
func (u User) OpenFile(path string, flag int) (*os.File, error) {
	return u.confined.OpenFile(path, flag)
}

// Open opens a regular file for reading.
func (u User) Open(path string) (*os.File, error) { return u.confined.Open(path) }

// ReadFile reads a regular file.
func (u User) ReadFile(path string) ([]byte, error) { return u.confined.ReadFile(path) }

// WriteFile replaces a file durably by one that only the user reads.
func (u User) WriteFile(path string, text []byte) error { return u.confined.WriteFile(path, text) }

// Remove removes a file, or a link itself. One that isn't there is no error.
func (u User) Remove(path string) error { return u.confined.Remove(path) }

// ReadNote reads a file of solevip's own, which may belong to root, from a directory of the server's.
// It refuses a link.
func ReadNote(path string) ([]byte, error) { return confine.ReadNote(path) }
