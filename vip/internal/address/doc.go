// Package address adds, lists and deletes virtual addresses on links, without harming the node's
// own addresses. Every address that it adds has a lifetime. It knows nothing of permits or of the
// guard: the caller must open the guard first.
package address
