// Package test has no code. README.md explains its suites.
//
// This folder answers one question: is it so? Each folder is a suite that tests several parts
// together, except kit, which supports all tests, and run, which runs them. The tests of a single
// package stay beside it.
package test
