// Loads an MQTT 3.1.1 broker on loopback, and prints each result as a line of JSON.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"flag"
	"fmt"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

var (
	load        = flag.String("load", "", "a key of loads")
	port        = flag.Int("port", 0, "port of the broker")
	ca          = flag.String("ca", "", "certificate authority; turns TLS on")
	user        = flag.String("user", "", "user name, which is also the password")
	count       = flag.Int("count", 0, "messages or devices")
	seconds     = flag.Float64("seconds", 0, "duration of flow")
	qos         = flag.Int("qos", 0, "0 with clean sessions, or 1 with persistent ones")
	publishers  = flag.Int("publishers", 1, "each has its own topic")
	subscribers = flag.Int("subscribers", 1, "per publisher")
	burst       = flag.Int("burst", 1, "messages per write")
	topics      = flag.Int("topics", 1, "number of devices that fill publishes to")
	retains     = flag.Bool("retains", false, "whether messages are retained")

	loads     = map[string]func(){"flow": flow, "stay": stay, "leave": leave, "resume": resume, "fill": fill, "read": read}
	tlsConfig *tls.Config
	began     = time.Now()
)

func main() {
	flag.Parse()
	if *ca != "" {
		pem, err := os.ReadFile(*ca)
		check(err)
		tlsConfig = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
		tlsConfig.RootCAs.AppendCertsFromPEM(pem)
	}
	loads[*load]()
}

func report(done int) {
	fmt.Printf("{\"count\":%d,\"seconds\":%f}\n", done, time.Since(began).Seconds())
}

// Reports, and waits until the bench has read the broker's figures.
func reportAndWait(done int) {
	report(done)
	_, err := os.Stdin.Read(make([]byte, 1))
	check(err)
	began = time.Now()
}

// Calls work for each index, 100 at a time.
func each(total int, work func(index int)) {
	var next atomic.Int64
	var group sync.WaitGroup
	for range 100 {
		group.Go(func() {
			for index := int(next.Add(1)); index <= total; index = int(next.Add(1)) {
				work(index - 1)
			}
		})
	}
	group.Wait()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
