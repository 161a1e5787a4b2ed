// Package conns ends the connections of addresses that this node has given up: their sockets, and
// their entries in netfilter's connection tracking. A connection outlives its address. It would
// otherwise resume when the address comes back, and deliver what was written to it in between.
//
// The package also resets or wakes the connections at one TCP port, and tickles those that another
// node had. It drops no packets: that is the guard's job.
package conns
