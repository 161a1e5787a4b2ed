// Package neighbour speaks ARP and IPv6 neighbour discovery. It builds and sends announcements, and
// detects address conflicts. Its frames bypass the guard, and it checks no permit: the caller must
// do that before each announcement.
package neighbour
