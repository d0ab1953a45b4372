package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

const quickSendLimit = time.Second

// runDriven runs a producer and a consumer that report everything to the fault tests of Raft groups.
// test/faults/cluster/official-client.ts describes the lines.
func runDriven(topic, group string, isQuick bool) {
	t := &T{check: group}
	// the client dereferences a missing response after an asynchronous send has timed out
	primitive.PanicHandler = func(reason interface{}) { fmt.Fprintln(os.Stderr, reason) }
	credentials := primitive.Credentials{AccessKey: os.Getenv("ACCESS_KEY"), SecretKey: os.Getenv("SECRET_KEY")}
	options := []producer.Option{producer.WithNsResolver(resolver), producer.WithCredentials(credentials)}
	if isQuick {
		options = append(options,
			producer.WithQueueSelector(producer.NewManualQueueSelector()),
			producer.WithRetry(0),
			producer.WithSendMsgTimeout(quickSendLimit))
	}
	start := func(name string, more ...producer.Option) rocketmq.Producer {
		own := []producer.Option{producer.WithGroupName(t.Name(name)), producer.WithInstanceName(instance())}
		p, err := rocketmq.NewProducer(slices.Concat(options, own, more)...)
		t.Must(err)
		t.Must(p.Start())
		return p
	}
	plain, keyed := start("p"), start("k", producer.WithQueueSelector(producer.NewHashQueueSelector()))
	_, err := newConsumer(group, topic, "*", reportReceived, consumer.WithCredentials(credentials))
	t.Must(err)
	printLine("@ready")
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		words := strings.Split(lines.Text(), "\t")
		message := primitive.NewMessage(topic, []byte(words[1]))
		queueID, err := strconv.Atoi(words[3])
		t.Must(err)
		if queueID >= 0 {
			message.Queue = &primitive.MessageQueue{Topic: topic, BrokerName: words[2], QueueId: queueID}
		}
		p := plain
		if words[4] == "key" {
			p = keyed
			message.WithShardingKey(words[5])
		}
		go func() { printLine(sendDriven(p, words[0], words[4], message)) }()
	}
	t.Must(lines.Err())
}

func sendAsync(p rocketmq.Producer, message *primitive.Message) (*primitive.SendResult, error) {
	type outcome struct {
		result *primitive.SendResult
		err    error
	}
	// after an error, the client can call back twice
	done := make(chan outcome, 2)
	take := func(_ context.Context, result *primitive.SendResult, err error) { done <- outcome{result, err} }
	if err := p.SendAsync(background, take, message); err != nil {
		return nil, err
	}
	first := <-done
	return first.result, first.err
}

func sendDriven(p rocketmq.Producer, number, way string, message *primitive.Message) string {
	var result *primitive.SendResult
	var err error
	switch way {
	case "async":
		result, err = sendAsync(p, message)
	case "oneway":
		if err = p.SendOneWay(background, message); err == nil {
			return "@sent " + number
		}
	default:
		result, err = p.SendSync(background, message)
	}
	if err != nil {
		return fmt.Sprintf("@failed %s %s", number, strings.ReplaceAll(err.Error(), "\n", " "))
	}
	if result.Status != primitive.SendOK {
		return fmt.Sprintf("@failed %s status %d", number, result.Status)
	}
	return fmt.Sprintf("@sent %s %d %d %s", number, result.MessageQueue.QueueId, result.QueueOffset, result.OffsetMsgID)
}

func reportReceived(messages ...*primitive.MessageExt) {
	for _, m := range messages {
		printLine(fmt.Sprintf("@got %s %d %d", strings.Fields(string(m.Body))[1], m.Queue.QueueId, m.QueueOffset))
	}
}
