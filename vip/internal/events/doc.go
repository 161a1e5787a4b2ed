// Package events subscribes to the kernel's reports about links, addresses and nftables, and
// signals that another program may have changed something. It does not say what changed, and
// repairs nothing.
package events
