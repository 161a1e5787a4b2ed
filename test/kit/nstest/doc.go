// Package nstest gives a test a network namespace of its own. The namespace has no name, so tests
// that run in parallel can't collide, and nothing is left behind. Product code does not use this
// package.
package nstest
