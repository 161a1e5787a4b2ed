// Package mount is the item that mounts a file system from a block device.
//
// The item is stopped when the kernel grants an exclusive open of the device. That also covers
// other mount namespaces and lazy unmounts, which the mount table doesn't show.
//
// A stop unmounts the file system everywhere, and ends the processes that keep it busy. A wrong
// device or path must do no such harm. So a stop touches a file system only if this item has
// started it, or has seen the configured device at the configured path.
//
// It runs no fsck, and leaves network file systems and bind mounts to units and agents.
package mount
