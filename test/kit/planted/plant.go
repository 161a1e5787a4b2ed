package planted

// Plant puts a mistake in force, or none, and reports whether this program was built with mistakes.
// This one was not: an overlay replaces the file.
func Plant(string) bool { return false }
