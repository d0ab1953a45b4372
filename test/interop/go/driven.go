package main

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

const quickSendLimit = time.Second

// runDriven runs a producer and a consumer that report everything to the fault tests of Raft groups.
// test/faults/cluster/official-client.ts describes the lines.
func runDriven(topic, group string, isQuick bool) {
	t := &T{check: group}
	options := []producer.Option{producer.WithNsResolver(resolver), producer.WithGroupName(t.Name("p"))}
	if isQuick {
		options = append(options,
			producer.WithQueueSelector(producer.NewManualQueueSelector()),
			producer.WithRetry(0),
			producer.WithSendMsgTimeout(quickSendLimit))
	}
	p, err := rocketmq.NewProducer(options...)
	t.Must(err)
	t.Must(p.Start())
	_, err = newConsumer(group, topic, "*", reportReceived)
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
		go func() { printLine(sendDriven(p, words[0], message)) }()
	}
	t.Must(lines.Err())
}

func sendDriven(p rocketmq.Producer, number string, message *primitive.Message) string {
	result, err := p.SendSync(background, message)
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
