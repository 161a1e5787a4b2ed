//go:build !failpoints

package failpoint

// Reach marks a point between two effects. In this build it does nothing.
func Reach(name string) {}
