// Package vmac creates, repairs and removes the macvlan links that carry virtual MAC addresses (RFC
// 9568 section 7.3). It marks its links with an alias, and removes no others. It does not keep a
// link silent: the guard must cover the link before this package sets it up.
package vmac
