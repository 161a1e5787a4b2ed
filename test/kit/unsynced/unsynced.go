// Package unsynced does to a file what a power cut may do if it was not synced.
package unsynced

import (
	"fmt"
	"os"
	"path/filepath"
)

// Fate is what is left of a file's contents.
type Fate struct {
	Name string
	Left func(whole []byte) []byte
}

// Fates differ in whether the file's size or its blocks reached the disk first.
var Fates = []Fate{
	{"its end is missing", func(whole []byte) []byte { return whole[:max(0, len(whole)-40)] }},
	{"its end is zeros", func(whole []byte) []byte { clear(whole[len(whole)/2:]); return whole }},
	{"it is empty", func([]byte) []byte { return nil }},
}

// Befall changes the last of the files that match a pattern.
func (f Fate) Befall(pattern string) error {
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		return fmt.Errorf("no file is called %s", pattern)
	}
	newest := files[len(files)-1]
	whole, err := os.ReadFile(newest)
	if err != nil {
		return err
	}
	return os.WriteFile(newest, f.Left(whole), 0o600)
}
