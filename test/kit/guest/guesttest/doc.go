// Package guesttest gives a test one virtual machine, or runs the test itself inside one. Clusters
// of them are package lab's. Emulation is slow, so these tests run only in `make test-machines`.
package guesttest
