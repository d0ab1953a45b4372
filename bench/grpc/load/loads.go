package main

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/types/known/timestamppb"
)

const (
	// the shortest and the longest time that RocketMQ's proxy waits for a message
	shortPoll    = 5 * time.Second
	longPoll     = 20 * time.Second
	startsAtOnce = 20
)

func send(w *window) {
	body := bytes.Repeat([]byte("a"), *bodyBytes)
	var steps []func()
	for range *connections {
		c := newProducer()
		for queue := range *calls {
			steps = append(steps, func() {
				queue++
				began := time.Now()
				request := &v2.SendMessageRequest{}
				for range *batch {
					request.Messages = append(request.Messages, newMessage(c, queue, body, began))
				}
				ctx, cancel := c.call(callTimeout)
				defer cancel()
				response, err := c.SendMessage(ctx, request)
				w.record(began, *batch, failure("SendMessage", response.GetStatus(), err))
			})
		}
	}
	w.repeat(steps)
}

func newMessage(c *client, queue int, body []byte, born time.Time) *v2.Message {
	return &v2.Message{Topic: c.topic, Body: body, SystemProperties: &v2.SystemProperties{
		MessageId:     fmt.Sprintf("01%016X%016X", rand.Uint64(), rand.Uint64()),
		BodyEncoding:  v2.Encoding_IDENTITY,
		MessageType:   v2.MessageType_NORMAL,
		BornTimestamp: timestamppb.New(born),
		BornHost:      "bench",
		QueueId:       c.queues[queue%len(c.queues)].Id,
	}}
}

// The latency of a message is the time from the call that receives it to the response to its acknowledgement.
func receive(w *window) {
	var steps []func()
	for range *connections {
		c := newConsumer(*groupName, shortPoll)
		for queue := range *calls {
			steps = append(steps, func() {
				queue++
				began := time.Now()
				messages, err := c.receive(queue, shortPoll)
				w.record(began, 0, err)
				var acknowledged sync.WaitGroup
				acknowledged.Add(len(messages))
				for _, message := range messages {
					go func() {
						defer acknowledged.Done()
						w.record(began, 1, c.acknowledge(message))
					}()
				}
				acknowledged.Wait()
			})
		}
	}
	w.repeat(steps)
}

// The window begins before the consumers connect, and ends --seconds after the last one has.
func wait(w *window) {
	startWaiting(w, 0, *before)
	w.pause(*warm)
	w.measure(func() {
		startWaiting(w, *before, *connections)
		w.pause(*seconds)
	})
	for !w.isStopped.Load() {
		w.pause(0.01)
	}
}

// At most so many consumers of a group may wait for a topic (popPollingSize).
const groupSize = 1024

func startWaiting(w *window, first, consumers int) {
	var started sync.WaitGroup
	started.Add(consumers)
	starting := make(chan struct{}, startsAtOnce)
	for queue := range consumers {
		starting <- struct{}{}
		go func() {
			c := newConsumer(fmt.Sprintf("%s_%d", *groupName, (first+queue)/groupSize), longPoll)
			<-starting
			started.Done()
			for {
				began := time.Now()
				_, err := c.receive(queue, longPoll)
				if err == nil && time.Since(began) < longPoll/2 {
					err = fmt.Errorf("ReceiveMessage: it has waited only %v", time.Since(began))
				}
				w.record(began, 0, err)
				if err != nil {
					return
				}
			}
		}()
	}
	started.Wait()
}
