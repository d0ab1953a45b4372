// The driver of the official gRPC client for Go. ../driver.mjs describes its requests.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	rmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

type request struct {
	ID                                   int
	Op, Client, Topic, Group, Filter     string
	AccessKey, SecretKey                 string
	Body, Tag, MessageGroup, Transaction string
	RecallHandle, MessageID              string
	IsSQL                                bool
	Keys                                 []string
	Properties                           map[string]string
	DeliveryMs, Seconds                  int64
}

type object = map[string]any

type client interface {
	Start() error
	GracefulStop() error
	SetRequestTimeout(time.Duration)
}

var (
	clients sync.Map
	// the last delivery of each message, by client and id
	deliveries sync.Map
	output     sync.Mutex
	ctx        = context.Background()
)

func main() {
	rmq.EnableSsl = os.Getenv("GRPC_TLS") == "true"
	for input := json.NewDecoder(os.Stdin); ; {
		var r request
		if input.Decode(&r) != nil {
			return
		}
		go func() {
			if result, err := run(r); err != nil {
				respond(object{"id": r.ID, "error": err.Error()})
			} else {
				respond(object{"id": r.ID, "result": result})
			}
		}()
	}
}

func respond(response object) {
	text, err := json.Marshal(response)
	if err != nil {
		panic(err)
	}
	output.Lock()
	defer output.Unlock()
	fmt.Printf("=%s\n", text)
}

func run(r request) (any, error) {
	c, _ := clients.Load(r.Client)
	delivery, _ := deliveries.Load(r.Client + " " + r.MessageID)
	switch r.Op {
	case "producer", "simple", "push":
		return nil, start(r)
	case "send":
		return send(r, c.(rmq.Producer))
	case "recall":
		id, err := c.(rmq.Producer).Recall(ctx, r.Topic, r.RecallHandle)
		return object{"id": id}, err
	case "receive":
		return receive(r, c.(rmq.SimpleConsumer))
	case "ack":
		return nil, c.(rmq.SimpleConsumer).Ack(ctx, delivery.(*rmq.MessageView))
	case "invisible":
		return nil, c.(rmq.SimpleConsumer).ChangeInvisibleDuration(delivery.(*rmq.MessageView), r.duration())
	case "stop":
		return nil, c.(client).GracefulStop()
	}
	return nil, fmt.Errorf("there is no op %q", r.Op)
}

func (r request) duration() time.Duration {
	return time.Duration(r.Seconds) * time.Second
}

func start(r request) error {
	c, err := create(r)
	if err != nil {
		return err
	}
	c.SetRequestTimeout(10 * time.Second)
	clients.Store(r.Client, c)
	return c.Start()
}

func create(r request) (client, error) {
	config := &rmq.Config{
		Endpoint:      os.Getenv("GRPC_ENDPOINTS"),
		ConsumerGroup: r.Group,
		Credentials:   &credentials.SessionCredentials{AccessKey: r.AccessKey, AccessSecret: r.SecretKey},
	}
	subscription := map[string]*rmq.FilterExpression{r.Topic: rmq.NewFilterExpression(r.Filter)}
	if r.IsSQL {
		subscription[r.Topic] = rmq.NewFilterExpressionWithType(r.Filter, rmq.SQL92)
	}
	switch r.Op {
	case "producer":
		checker := &rmq.TransactionChecker{Check: judge(r, rmq.COMMIT, rmq.ROLLBACK)}
		return rmq.NewProducer(config, rmq.WithTopics(r.Topic), rmq.WithTransactionChecker(checker))
	case "simple":
		return rmq.NewSimpleConsumer(config,
			rmq.WithSimpleSubscriptionExpressions(subscription), rmq.WithSimpleAwaitDuration(time.Second))
	}
	listener := &rmq.FuncMessageListener{Consume: judge(r, rmq.SUCCESS, rmq.FAILURE)}
	return rmq.NewPushConsumer(config,
		rmq.WithPushSubscriptionExpressions(subscription), rmq.WithPushMessageListener(listener))
}

// The function reports a message, and returns its verdict.
func judge[Verdict any](r request, yes, no Verdict) func(*rmq.MessageView) Verdict {
	return func(view *rmq.MessageView) Verdict {
		respond(object{"client": r.Client, "message": described(view)})
		if view.GetProperties()["verdict"] == "no" {
			return no
		}
		return yes
	}
}

func described(view *rmq.MessageView) object {
	return object{
		"id": view.GetMessageId(), "body": string(view.GetBody()), "tag": view.GetTag(), "keys": view.GetKeys(),
		"properties": view.GetProperties(), "messageGroup": view.GetMessageGroup(), "attempt": view.GetDeliveryAttempt(),
	}
}

func send(r request, producer rmq.Producer) (any, error) {
	var receipts []*rmq.SendReceipt
	var err error
	transaction := producer.BeginTransaction()
	if r.Transaction == "" {
		receipts, err = producer.Send(ctx, r.message())
	} else {
		receipts, err = producer.SendWithTransaction(ctx, r.message(), transaction)
	}
	if err != nil {
		return nil, err
	}
	switch r.Transaction {
	case "commit":
		err = transaction.Commit()
	case "rollback":
		err = transaction.RollBack()
	}
	return object{"id": receipts[0].MessageID, "recallHandle": receipts[0].RecallHandle}, err
}

func (r request) message() *rmq.Message {
	message := &rmq.Message{Topic: r.Topic, Body: []byte(r.Body)}
	message.SetKeys(r.Keys...)
	for name, value := range r.Properties {
		message.AddProperty(name, value)
	}
	if r.Tag != "" {
		message.SetTag(r.Tag)
	}
	if r.MessageGroup != "" {
		message.SetMessageGroup(r.MessageGroup)
	}
	if r.DeliveryMs != 0 {
		message.SetDelayTimestamp(time.UnixMilli(r.DeliveryMs))
	}
	return message
}

func receive(r request, consumer rmq.SimpleConsumer) (any, error) {
	views, err := consumer.Receive(ctx, 32, r.duration())
	var status *rmq.ErrRpcStatus
	if errors.As(err, &status) && status.GetCode() == int32(v2.Code_MESSAGE_NOT_FOUND) {
		err = nil
	}
	messages := []object{}
	for _, view := range views {
		deliveries.Store(r.Client+" "+view.GetMessageId(), view)
		messages = append(messages, described(view))
	}
	return messages, err
}
