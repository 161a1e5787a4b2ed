// Package sysctl changes the settings of interfaces below /proc/sys/net, and restores those of the
// node's own interfaces. It stores nothing on disk: a caller that wants the original values to
// survive a crash keeps the text that Originals returns.
package sysctl
