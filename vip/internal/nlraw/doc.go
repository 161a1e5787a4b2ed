// Package nlraw reads and writes netlink messages without an allocation for each entry. A node
// reads thousands of addresses at every beat, and the libraries are too slow for that. The package
// owns no socket, and does not know what a message means.
package nlraw
