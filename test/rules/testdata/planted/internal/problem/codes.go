// Package problem has a code that is used, and one that only a test uses.
package problem

const (
	Used   Code = "used"
	Unused Code = "unused"
)
