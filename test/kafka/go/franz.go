package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// produce sends random values to the partitions in turn, in as few requests as the client's defaults allow.
func produce(ctx context.Context, topic string, count, size int) {
	client := must(kgo.NewClient(kgo.SeedBrokers(plain), kgo.ManualFlushing(), kgo.RecordPartitioner(kgo.RoundRobinPartitioner())))
	defer client.Close()
	results := make(chan error, count)
	for range count {
		value := make([]byte, size)
		must(rand.Read(value))
		client.Produce(ctx, &kgo.Record{Topic: topic, Value: value}, func(_ *kgo.Record, err error) { results <- err })
	}
	succeed(client.Flush(ctx))
	for range count {
		succeed(<-results)
	}
}

// consume returns a client that has read the whole topic.
func consume(ctx context.Context, topic string, count int, options ...kgo.Opt) *kgo.Client {
	client := must(kgo.NewClient(append(options, kgo.SeedBrokers(plain), kgo.ConsumeTopics(topic))...))
	read := 0
	for read < count {
		fetches := client.PollFetches(ctx)
		succeed(fetches.Err())
		read += fetches.NumRecords()
	}
	equal("records", read, count)
	return client
}

func franzLargeRequests(ctx context.Context, name string) {
	const partitions = 105
	createTopic(name, partitions)
	produce(ctx, name, partitions, 990_000)
	consume(ctx, name, partitions).Close()
}

// A consumer must not continue at its old offset in a new topic of the same name.
func franzNewTopicID(ctx context.Context, name string) {
	createTopic(name, 1)
	produce(ctx, name, 10, 1)
	client := consume(ctx, name, 10)
	defer client.Close()
	client.PauseFetchTopics(name)
	admin := saramaAdmin(plain)
	defer admin.Close()
	succeed(admin.DeleteTopic(name))
	eventually(ctx, func() { createTopic(name, 1) })
	produce(ctx, name, 14, 1)
	client.ResumeFetchTopics(name)
	fetches := client.PollFetches(ctx)
	for fetches.Err() == nil && fetches.NumRecords() == 0 {
		fetches = client.PollFetches(ctx)
	}
	if !errors.Is(fetches.Err(), kerr.UnknownTopicID) {
		panic(fmt.Sprintf("%d records, and the error %v", fetches.NumRecords(), fetches.Err()))
	}
}

func franzLongName(ctx context.Context, name string) {
	topic := (name + strings.Repeat(".Long", 50))[:249]
	createTopic(topic, 2)
	produce(ctx, topic, 4, 100)
	client := consume(ctx, topic, 4, kgo.ConsumerGroup(topic))
	defer client.Close()
	succeed(client.CommitUncommittedOffsets(ctx))
}
