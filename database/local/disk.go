package local

import (
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/solevip/solevip/database/internal/confine"
)

// Born is a text that changes when a file is made anew, or "" where the file system doesn't know.
func Born(path string) (string, error) {
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &st); err != nil {
		return "", err
	}
	if st.Mask&unix.STATX_BTIME == 0 {
		return "", nil
	}
	return fmt.Sprintf("%d.%d.%d", st.Ino, st.Btime.Sec, st.Btime.Nsec), nil
}

// CopyID is a short word that identifies a file or directory: a copy of it has another one, and so
// has one that was restored. It is "" for one that doesn't exist. Without times of birth the
// inode's number is all that it has to go by.
func CopyID(path string) string {
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &st) != nil {
		return ""
	}
	h := fnv.New64a()
	if st.Mask&unix.STATX_BTIME == 0 {
		fmt.Fprint(h, st.Ino)
	} else { // some file systems number their inodes anew at each mount
		fmt.Fprint(h, st.Btime.Sec, st.Btime.Nsec)
	}
	return strconv.FormatUint(h.Sum64(), 36)
}

// Free is how much room a directory's file system has, in bytes, and which part of the whole that
// is.
func Free(dir string) (bytes uint64, part float64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return 0, 0, err
	}
	return st.Bavail * uint64(st.Bsize), float64(st.Bavail) / float64(max(st.Blocks, 1)), nil
}

// diskSpaceOf measures the file system of a directory.
func diskSpaceOf(dir string) (diskSpace, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return diskSpace{}, err
	}
	block := uint64(st.Bsize)
	return diskSpace{free: st.Bavail * block, size: st.Blocks * block, noInodes: st.Files > 0 && st.Ffree == 0}, nil
}

// isMountPoint reports whether a file system is mounted on a path. Kernels before 5.8 don't say so
// themselves; there a bind mount from the same file system goes unnoticed.
func isMountPoint(path string) bool {
	var st, parent unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW, 0, &st) != nil || unix.Statx(unix.AT_FDCWD, filepath.Dir(path), 0, 0, &parent) != nil {
		return false
	}
	return st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 || st.Dev_major != parent.Dev_major || st.Dev_minor != parent.Dev_minor
}

// Owner is whose a file is.
func Owner(path string) (user, group int, err error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return 0, 0, fmt.Errorf("%s: %w", path, err)
	}
	return int(st.Uid), int(st.Gid), nil
}

// ChownLike gives all in a directory, or a file, to the owner of a data directory. That user
// must not be able to reach the directory yet.
func ChownLike(dir, as string) error {
	user, group, err := confine.To(as).IDs()
	if err != nil {
		return err
	}
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, user, group)
	})
}

// writeBlock writes and syncs a file without a name. It returns only errors that show a fault of
// the disk: some file systems have no such files.
func writeBlock(dir string) error {
	f, err := os.OpenFile(dir, unix.O_TMPFILE|os.O_WRONLY, 0o600)
	if err == nil {
		defer f.Close()
		if _, err = f.Write(make([]byte, 4096)); err == nil {
			err = f.Sync()
		}
	}
	for _, fault := range []error{unix.EROFS, unix.ENOSPC, unix.EDQUOT, unix.EIO, unix.EUCLEAN, unix.ESTALE} {
		if errors.Is(err, fault) {
			return fault
		}
	}
	return nil
}

// MayCreate fails if the caller isn't allowed to create a file in a directory. It leaves none there.
func MayCreate(dir string) error {
	f, err := os.OpenFile(dir, unix.O_TMPFILE|os.O_WRONLY, 0o600)
	if err == nil {
		f.Close()
	} else if errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EROFS) {
		return err
	}
	return nil
}

// diskOf identifies the file system of a directory.
func diskOf(dir string) (uint64, error) {
	var st unix.Stat_t
	err := unix.Stat(dir, &st)
	return uint64(st.Dev), err
}
