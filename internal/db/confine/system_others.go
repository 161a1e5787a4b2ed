//go:build !linux

package confine

import (
	"errors"
	"io/fs"
	"os"
)

const onlyPath, noFollow, noTerminal = 0, 0, 0

var errSystem = errors.New("database servers are managed on Linux only")

func actAs(int, int, func() error) error        { return errSystem }
func ownerOf(fs.FileInfo) int                   { return 0 }
func groupOf(fs.FileInfo) int                   { return 0 }
func targetOf(*os.File) (string, error)         { return "", errSystem }
func giveAway(*os.File, identity) error         { return errSystem }
func hasAccessList(string) bool                 { return false }
func withName(file *os.File, _ string) *os.File { return file }
