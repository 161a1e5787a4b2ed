// Command writer is the client in the test of docs/services.md. It writes numbered records until it
// is killed, and prints each number once the server has acknowledged it.
//
//	writer files DIRECTORY
//	writer redis ADDRESS PASSWORD
package main

import (
	"bufio"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// pause leaves the emulated processors time for other work.
const pause = 100 * time.Millisecond

func main() {
	switch args := os.Args[1:]; {
	case len(args) == 2 && args[0] == "files":
		log.Fatal(writeFiles(args[1]))
	case len(args) == 3 && args[0] == "redis":
		for n := 1; ; time.Sleep(5 * pause) {
			n = writeRedis(args[1], args[2], n)
		}
	}
	log.Fatal("usage: writer files DIRECTORY | writer redis ADDRESS PASSWORD")
}

// writeFiles adds each number to one file that stays open and locked, and also makes a new file for
// it. It retries nothing. Linux fails a write with EIO once the lock is lost.
func writeFiles(dir string) error {
	records, err := os.Create(filepath.Join(dir, "records"))
	if err != nil {
		return err
	}
	if err := syscall.FcntlFlock(records.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}); err != nil {
		return fmt.Errorf("lock: %w", err)
	}
	for n := 1; ; n++ {
		single, err := os.Create(filepath.Join(dir, strconv.Itoa(n)+".new"))
		if err != nil {
			return err
		}
		if err := errors.Join(writeSynced(records, n), writeSynced(single, n), single.Close()); err != nil {
			return err
		}
		fmt.Println(n)
		time.Sleep(pause)
	}
}

func writeSynced(f *os.File, n int) error {
	_, err := fmt.Fprintln(f, n)
	return errors.Join(err, f.Sync())
}

// writeRedis adds numbers from n on to a set, until its connection fails. It returns the first
// number that was not acknowledged.
func writeRedis(address, password string, n int) int {
	const timeout = 5 * time.Second
	conn, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		return n
	}
	defer conn.Close()
	replies := bufio.NewReader(conn)
	accepts := func(command, prefix string) bool {
		conn.SetDeadline(time.Now().Add(timeout))
		fmt.Fprint(conn, command, "\r\n") // if this fails, so does the read
		reply, err := replies.ReadString('\n')
		return err == nil && strings.HasPrefix(reply, prefix)
	}
	if !accepts("AUTH "+password, "+OK") {
		return n
	}
	for ; accepts("SADD records "+strconv.Itoa(n), ":"); n++ {
		fmt.Println(n)
		time.Sleep(pause)
	}
	return n
}
