// Package rtnl owns the rtnetlink sockets that the packages for addresses, routes and virtual MACs
// share, and looks up links. It caches nothing, and does not know which addresses are virtual.
package rtnl
