// Package set turns a slice into a map that answers whether it has a value.
package set

// Of returns a map that is true for each of the values.
func Of[T comparable](values []T) map[T]bool {
	has := make(map[T]bool, len(values))
	for _, v := range values {
		has[v] = true
	}
	return has
}
