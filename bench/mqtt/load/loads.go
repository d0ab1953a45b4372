package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const smallBuffer, largeBuffer = 512, 16384

func topicOf(device int) []byte {
	return text(fmt.Sprintf("devices/%07d/state", device))
}

// Each publisher sends its next burst when all its subscribers have the last one. Reports the deliveries of each window.
func flow() {
	name := fmt.Sprint(os.Getpid())
	senders, pending := make([]*client, *publishers), make([]sync.WaitGroup, *publishers)
	topic := func(index int) []byte { return text(fmt.Sprintf("devices/%s-%d/state", name, index)) }
	each(*publishers, func(index int) { senders[index] = mustDial(index, "pub"+name, smallBuffer) })
	each(*publishers**subscribers, func(index int) {
		c := mustDial(index, "sub"+name, largeBuffer)
		c.subscribe(topic(index % *publishers))
		go func() {
			for {
				c.receive()
				pending[index%*publishers].Done()
			}
		}()
	})
	var delivered atomic.Int64
	for {
		reportAndWait(int(delivered.Swap(0)))
		each(*publishers, func(index int) {
			for own := topic(index); time.Since(began).Seconds() < *seconds; {
				pending[index].Add(*burst * *subscribers)
				for range *burst {
					senders[index].publish(own)
				}
				senders[index].awaitAcks(*burst)
				pending[index].Wait()
				delivered.Add(int64(*burst * *subscribers))
			}
		})
	}
}

// Devices subscribe and stay. Without a connection, each tries again about once a second. Reports whenever all are connected.
func stay() {
	var connected atomic.Int64
	each(*count, func(index int) {
		c := mustDial(index, "device", smallBuffer)
		c.subscribe(topicOf(index))
		go func() {
			for {
				if int(connected.Add(1)) == *count {
					report(*count)
				}
				if first, _, err := c.next(); err == nil {
					log.Fatalf("device %d got packet %x", index, first)
				}
				c.Close()
				connected.Add(-1)
				pause()
				c = comeBack(index, smallBuffer)
			}
		}()
	})
	for {
		_, err := os.Stdin.Read(make([]byte, 1))
		check(err)
	}
}

func comeBack(index int, bufferBytes int) *client {
	for ; ; pause() {
		if c, err := dial(index, "device", bufferBytes); err == nil {
			if !c.hasSession {
				log.Fatalf("device %d has lost its session", index)
			}
			return c
		}
	}
}

func pause() {
	time.Sleep(time.Second/2 + rand.N(time.Second))
}

// Devices subscribe and disconnect.
func leave() {
	each(*count, func(index int) {
		c := mustDial(index, "device", smallBuffer)
		c.subscribe(topicOf(index))
		c.leave()
	})
	report(*count)
}

// An even sample of up to 1,000 devices returns, and each reads its share of what fill has published.
func resume() {
	sample := min(*topics, 1000)
	each(sample, func(index int) {
		c := comeBack(index*(*topics/sample), largeBuffer)
		for range *count / *topics {
			c.receive()
		}
		c.leave()
	})
	report(sample * (*count / *topics))
}

// Publishes to the topics of the devices in turn.
func fill() {
	c := mustDial(0, "filler", largeBuffer)
	for from := 0; from < *count; from += *burst {
		messages := min(*burst, *count-from)
		for index := range messages {
			c.publish(topicOf((from + index) % *topics))
		}
		c.awaitAcks(messages)
	}
	c.leave()
	report(*count)
}

// Reads the retained messages of all devices.
func read() {
	c := mustDial(os.Getpid(), "reader", 16*largeBuffer)
	c.subscribe(text("devices/+/state"))
	for range *count {
		c.receive()
	}
	c.leave()
	report(*count)
}
