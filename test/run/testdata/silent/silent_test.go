package silent

import "testing"

func TestMain(*testing.M) {}

func TestNeverRuns(*testing.T) {}
