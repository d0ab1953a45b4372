package main

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kgo"
)

const fetchKey = 1

// lastFetch has the size of a client's last fetch response.
type lastFetch struct{ bytes atomic.Int64 }

func (last *lastFetch) OnBrokerRead(_ kgo.BrokerMetadata, key int16, bytes int, _, _ time.Duration, err error) {
	if key == fetchKey && err == nil {
		last.bytes.Store(int64(bytes))
	}
}

// franz-go uses a session, so its idle responses have no partition. sarama requests none.
func fetchSessions(ctx context.Context, name string) {
	const partitions = 50
	createTopic(name, partitions)
	produce(ctx, name, partitions, 10)
	var last lastFetch
	client := consume(ctx, name, partitions, kgo.WithHooks(&last), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	for offset := range int64(3) {
		eventually(ctx, func() { equal("an empty response", last.bytes.Load() < 50, true) })
		produce(ctx, name, 1, 10)
		fetches := client.PollFetches(ctx)
		succeed(fetches.Err())
		equal("records", fetches.NumRecords(), 1)
		equal("offset", fetches.Records()[0].Offset, offset+1)
	}
	config := sarama.NewConfig()
	config.Version = sarama.V3_6_0_0
	consumer := must(sarama.NewConsumer([]string{plain}, config))
	defer consumer.Close()
	partition := must(consumer.ConsumePartition(name, 0, 0))
	defer partition.Close()
	for offset := range int64(4) {
		select {
		case message := <-partition.Messages():
			equal("offset", message.Offset, offset)
		case <-ctx.Done():
			panic(ctx.Err())
		}
	}
}
