// Loads for AMQP brokers, through RabbitMQ's official Go client. Each prints its figures as a JSON object.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

var (
	load      = flag.String("load", "", "flow, fill, declare, spread or count")
	url       = flag.String("url", "", "address of the broker")
	authority = flag.String("ca", "", "certificate authority for amqps")
	queue     = flag.String("queue", "bench", "name of the queue, or start of the names")
	queueType = flag.String("type", "classic", "classic or quorum")
	count     = flag.Int("count", 1<<62, "number of messages or queues")
	seconds   = flag.Float64("seconds", 3600, "time after which publishing ends")
	bodyBytes = flag.Int("bodyBytes", 256, "size of a body")
	inFlight  = flag.Int("inFlight", 2000, "limit of unconfirmed messages, and the prefetch")
	coalesces = flag.Bool("coalesces", false, "join the client's writes")
)

func main() {
	flag.Parse()
	// the broker needs the other cores, and a second thread would mostly wake the first
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(800)
	loads := map[string]func(*amqp.Connection) int{
		"flow": flow, "fill": fill, "declare": declareQueues, "spread": spread, "count": countMessages,
	}
	connection := dial()
	start := time.Now()
	done := loads[*load](connection)
	figures := map[string]any{"count": done, "seconds": time.Since(start).Seconds()}
	check(connection.Close())
	check(json.NewEncoder(os.Stdout).Encode(figures))
}

func dial() *amqp.Connection {
	config := amqp.Config{Locale: "en_US", TLSClientConfig: &tls.Config{RootCAs: x509.NewCertPool()}}
	config.TLSClientConfig.RootCAs.AppendCertsFromPEM(must(os.ReadFile(*authority)))
	if *coalesces {
		config.Dial = func(network, address string) (net.Conn, error) {
			return coalescing(must(net.Dial(network, address))), nil
		}
	}
	return must(amqp.DialConfig(*url, config))
}

// open returns a channel whose close by the broker ends the program.
func open(connection *amqp.Connection) *amqp.Channel {
	channel := must(connection.Channel())
	closes := channel.NotifyClose(make(chan *amqp.Error, 1))
	go func() {
		for reason := range closes {
			log.Fatal(reason)
		}
	}()
	return channel
}

// eachQueue calls work for the names of all queues, on several channels.
func eachQueue(connection *amqp.Connection, channels int, work func(*amqp.Channel, string)) {
	var group sync.WaitGroup
	for first := range channels {
		group.Go(func() {
			channel := open(connection)
			for at := first; at < *count; at += channels {
				work(channel, nameAt(at))
			}
		})
	}
	group.Wait()
}

func nameAt(at int) string {
	return fmt.Sprintf("%s.%07d", *queue, at)
}

func must[Value any](value Value, err error) Value {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
