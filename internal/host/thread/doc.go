// Package thread runs a function on a disposable thread, so that the function may enter another
// namespace. It enters none itself.
package thread
