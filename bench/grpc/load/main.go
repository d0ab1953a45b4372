// The load of `npm run bench -- grpc`. It makes the calls of the official clients, with their
// headers, but has none of their logs, retries and metrics.
//
// It prints the line `begin` when the measured window begins, and `end` when it ends. The load
// continues until the standard input is closed. The last line has the figures, as JSON.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
)

var (
	kind        = flag.String("kind", "", "send, receive or wait")
	endpoint    = flag.String("endpoint", "", "HOST:PORT of the server")
	topicName   = flag.String("topic", "", "name of the topic")
	groupName   = flag.String("group", "", "name of the consumer group")
	connections = flag.Int("connections", 4, "number of clients, each with its own connection")
	before      = flag.Int("before", 20, "consumers of wait that connect before the window. The server loads its code for them")
	calls       = flag.Int("calls", 1, "loops of each client that send or receive")
	batch       = flag.Int("batch", 1, "messages per call")
	bodyBytes   = flag.Int("body", 1024, "size of a message body, bytes")
	warm        = flag.Float64("warm", 0, "load before the window, seconds")
	seconds     = flag.Float64("seconds", 8, "length of the window")
	count       = flag.Int64("count", 0, "number of messages that ends the window early. 0: none")
)

func main() {
	flag.Parse()
	// The load shares the cores with the server. One thread and rare collections make it cheapest.
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(1000)
	load, isKnown := map[string]func(*window){"send": send, "receive": receive, "wait": wait}[*kind]
	if !isKnown {
		must(fmt.Errorf("--kind must be send, receive or wait, got %q", *kind))
	}
	w := newWindow()
	go func() {
		_, err := io.Copy(io.Discard, os.Stdin)
		must(err)
		w.isStopped.Store(true)
	}()
	load(w)
	must(json.NewEncoder(os.Stdout).Encode(w.figures()))
}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}
