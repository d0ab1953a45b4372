package main

import (
	"encoding/binary"
	"log"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// flow publishes while a second connection acknowledges each message. It checks that all arrive, in order.
func flow(connection *amqp.Connection) int {
	second := dial()
	consumer := open(second)
	declare(consumer, *queue, false)
	// a quorum queue of RabbitMQ can miss the last acks of the window before
	must(consumer.QueuePurge(*queue, false))
	check(consumer.Qos(*inFlight, 0, false))
	deliveries := must(consumer.Consume(*queue, "", false, false, false, false, nil))
	published := make(chan int)
	go func() { published <- fill(connection) }()
	received := 0
	for total := -1; received != total; {
		select {
		case total = <-published:
		case delivery := <-deliveries:
			if number := int(binary.BigEndian.Uint64(delivery.Body)); number != received {
				log.Fatalf("expected message %d, got %d", received, number)
			}
			check(delivery.Ack(false))
			received++
		}
	}
	check(consumer.Close())
	check(second.Close())
	return received
}

// fill publishes to one queue.
func fill(connection *amqp.Connection) int {
	channel := open(connection)
	declare(channel, *queue, false)
	return publish(channel, func(int) string { return *queue })
}

// spread declares queues without waiting, and publishes one message to each.
func spread(connection *amqp.Connection) int {
	channel := open(connection)
	return publish(channel, func(at int) string { return declare(channel, nameAt(at), true) })
}

func declareQueues(connection *amqp.Connection) int {
	eachQueue(connection, 8, func(channel *amqp.Channel, name string) { declare(channel, name, false) })
	return *count
}

// countMessages returns the number of messages in the queues of spread.
func countMessages(connection *amqp.Connection) int {
	var total atomic.Int64
	eachQueue(connection, 500, func(channel *amqp.Channel, name string) {
		total.Add(int64(must(channel.QueueDeclarePassive(name, true, false, false, false, nil)).Messages))
	})
	return int(total.Load())
}

func declare(channel *amqp.Channel, name string, noWait bool) string {
	must(channel.QueueDeclare(name, true, false, false, noWait, amqp.Table{"x-queue-type": *queueType}))
	return name
}

// publish sends numbered, persistent messages, and waits for all confirms.
func publish(channel *amqp.Channel, queueOf func(int) string) int {
	check(channel.Confirm(false))
	confirms := channel.NotifyPublish(make(chan amqp.Confirmation, *inFlight))
	awaitConfirm := func() {
		if !(<-confirms).Ack {
			log.Fatal("a message was not confirmed")
		}
	}
	message := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: make([]byte, *bodyBytes)}
	sent := 0
	for start := time.Now(); sent < *count && time.Since(start).Seconds() < *seconds; sent++ {
		if sent >= *inFlight {
			awaitConfirm()
		}
		binary.BigEndian.PutUint64(message.Body, uint64(sent))
		check(channel.Publish("", queueOf(sent), false, false, message))
	}
	for range min(sent, *inFlight) {
		awaitConfirm()
	}
	return sent
}
