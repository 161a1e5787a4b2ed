package journal

import (
	"fmt"
	"io"
	"os"
	"syscall"
)

// Reads reports whether the journal reads what is written to w. JOURNAL_STREAM alone doesn't prove
// that: a program with a redirected output inherits it, too (systemd.exec(5)).
func Reads(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil {
		return false
	}
	is, ok := info.Sys().(*syscall.Stat_t)
	return ok && os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", is.Dev, is.Ino)
}
