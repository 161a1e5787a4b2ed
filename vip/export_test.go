package vip

import (
	"maps"
	"slices"
)

// FailedGroups lists the groups that an error names, sorted.
func FailedGroups(err error) []string { return slices.Sorted(maps.Keys(ByGroup(err))) }
