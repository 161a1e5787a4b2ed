package confine

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"sync"
)

// syncsAtOnce is how many files are synced side by side. They then share the file system's commits
// and the disk's flushes, of which thousands of small files would otherwise each wait for their own.
const syncsAtOnce = 16

// SyncAll makes a directory durable with all in it.
func (t Tree) SyncAll(dir string) error {
	files := make(chan *os.File)
	var failures [syncsAtOnce]error // the first of each worker
	var workers sync.WaitGroup
	for i := range failures {
		workers.Go(func() {
			for file := range files {
				failures[i] = cmp.Or(failures[i], syncAndClose(file, dir))
			}
		})
	}
	err := t.each(dir, func(_ identity, file *os.File, info fs.FileInfo) error {
		if !info.IsDir() && !info.Mode().IsRegular() {
			return nil
		}
		open, err := os.Open(pathOf(file))
		if err == nil {
			files <- open
		}
		return err
	})
	close(files)
	workers.Wait()
	return cmp.Or(err, cmp.Or(failures[:]...))
}

// syncAndClose names the directory in its error, because the file's name is only that of a descriptor.
func syncAndClose(file *os.File, dir string) error {
	err := cmp.Or(file.Sync(), file.Close())
	if failed, is := errors.AsType[*fs.PathError](err); is {
		failed.Path = dir
	}
	return err
}
