package main

import (
	"fmt"
	"net"
	"os"
	"os/signal"
	"strings"
	"time"
)

// crowd connects a thousand clients that send requests and read nothing. Then it creates a file,
// and stays until it is interrupted: crowd NETWORK ADDRESS PATH FILE.
func crowd() {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, os.Interrupt)
	requests := strings.Repeat(fmt.Sprintf("GET %s HTTP/1.1\r\nHost: localhost\r\n\r\n", os.Args[3]), 200)
	for n := 0; n < 1000 && len(stop) == 0; {
		c, err := net.Dial(os.Args[1], os.Args[2])
		if err != nil { // the listener's backlog is full
			time.Sleep(10 * time.Millisecond)
			continue
		}
		defer c.Close()
		fmt.Fprint(c, requests)
		n++
	}
	must(os.WriteFile(os.Args[4], []byte("connected\n"), 0o600))
	<-stop
}
