package tier

// Size chooses how much a test tries, such as a number of seeds: all in "make test-all", and
// otherwise quick.
func Size[T any](quick, all T) T {
	if Exhaustive() {
		return all
	}
	return quick
}
