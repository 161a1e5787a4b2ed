// Package failpoint names the places at which a test can interrupt a database procedure.
//
// A procedure calls [Reach] between each two of its effects. In a release that call does nothing.
// In a build with the tag "failpoints", it reports the name to a test and waits for the answer. The
// sweep in test/db finds the points in this way, and kills the server or the process at each.
//
// A name is a string literal of the form "package.procedure.what-has-happened".
package failpoint

// Tag is the build tag that activates the points.
const Tag = "failpoints"

// SocketVariable is the environment variable that names the test's Unix socket. For each point, the
// process connects, writes the name and a newline, and waits until the test closes the connection.
const SocketVariable = "SOLEVIP_FAILPOINT_SOCKET"
