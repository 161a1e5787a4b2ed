// Package guard owns the nftables tables that keep a virtual address silent unless it is live. No
// other package writes to nftables. The guard knows nothing of permits, and adds no address to a
// link: its caller says what is live, and for how long.
//
// There are two tables, in the families inet and arp. For each kind of subject they have a set of
// guarded subjects and a set of live ones. The rules drop the packets of a subject that is guarded
// and not live. Live elements time out in the kernel. The kernel compares the timeout with jiffies
// for each packet, so an element ends on time however late garbage collection runs.
//
// Node ports need one more table in each of the families ip and ip6; see nodeport.go.
//
// From Linux 6.9 the tables are persistent and owned by the guard's socket. No other process can
// change or flush them. When this process ends they stay, and their elements run out, until the
// next daemon adopts them. So the names and flags of tables, sets and chains are a format that
// releases share.
//
// Each type has one job:
//
//   - Guard installs, adopts and removes the tables.
//   - layout says which sets and chains the tables consist of.
//   - ruleWriter turns a layout into rules, and batch encodes a transaction.
//   - liveSets opens and closes subjects, and pools those that are renewed together.
//   - Ports adds the temporary rules for one TCP port: holds, screens and refusals.
//   - baseline detects changes by other programs.
//   - conn talks to the kernel.
package guard
