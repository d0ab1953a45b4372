package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"time"

	v2 "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	callTimeout     = 10 * time.Second
	heartbeatPeriod = 10 * time.Second
	invisibleTime   = 10 * time.Minute
)

var everyTag = &v2.FilterExpression{Type: v2.FilterType_TAG, Expression: "*"}

// A client has a plain connection of its own, with a Telemetry stream and heartbeats.
type client struct {
	v2.MessagingServiceClient
	id     string
	topic  *v2.Resource
	group  *v2.Resource
	queues []*v2.MessageQueue
}

func newProducer() *client {
	c := connect()
	c.start(v2.ClientType_PRODUCER, &v2.Settings{
		PubSub: &v2.Settings_Publishing{Publishing: &v2.Publishing{Topics: []*v2.Resource{c.topic}}},
	})
	return c
}

func newConsumer(group string, pollTime time.Duration) *client {
	c := connect()
	c.group = &v2.Resource{Name: group}
	c.start(v2.ClientType_SIMPLE_CONSUMER, &v2.Settings{
		PubSub: &v2.Settings_Subscription{Subscription: &v2.Subscription{
			Group:              c.group,
			Subscriptions:      []*v2.SubscriptionEntry{{Topic: c.topic, Expression: everyTag}},
			LongPollingTimeout: durationpb.New(pollTime),
		}},
	})
	return c
}

// Connects and requests the route.
func connect() *client {
	connection, err := grpc.NewClient("passthrough:///"+*endpoint,
		grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	must(err)
	c := &client{
		MessagingServiceClient: v2.NewMessagingServiceClient(connection),
		id:                     fmt.Sprintf("bench@%d@%x", os.Getpid(), rand.Uint64()),
		topic:                  &v2.Resource{Name: *topicName},
	}
	ctx, cancel := c.call(callTimeout)
	defer cancel()
	route, err := c.QueryRoute(ctx, &v2.QueryRouteRequest{Topic: c.topic, Endpoints: accessPoint()})
	must(failure("QueryRoute", route.GetStatus(), err))
	c.queues = route.MessageQueues
	return c
}

// Exchanges the settings, and begins to send heartbeats.
func (c *client) start(clientType v2.ClientType, settings *v2.Settings) {
	settings.ClientType, settings.AccessPoint = &clientType, accessPoint()
	settings.RequestTimeout = durationpb.New(callTimeout)
	settings.UserAgent = &v2.UA{Language: v2.Language_GOLANG, Version: "5.1.4", Platform: "linux", Hostname: "bench"}
	stream, err := c.Telemetry(c.withHeaders(context.Background()))
	must(err)
	must(stream.Send(&v2.TelemetryCommand{Command: &v2.TelemetryCommand_Settings{Settings: settings}}))
	response, err := stream.Recv()
	must(failure("Telemetry", response.GetStatus(), err))
	heartbeat := func() {
		ctx, cancel := c.call(callTimeout)
		defer cancel()
		response, err := c.Heartbeat(ctx, &v2.HeartbeatRequest{Group: c.group, ClientType: clientType})
		must(failure("Heartbeat", response.GetStatus(), err))
	}
	heartbeat()
	go func() {
		for range time.Tick(heartbeatPeriod) {
			heartbeat()
		}
	}()
}

// Returns no messages and no error if none has arrived within the poll time.
func (c *client) receive(queue int, pollTime time.Duration) ([]*v2.Message, error) {
	ctx, cancel := c.call(pollTime + callTimeout)
	defer cancel()
	stream, err := c.ReceiveMessage(ctx, &v2.ReceiveMessageRequest{
		Group:              c.group,
		MessageQueue:       c.queues[queue%len(c.queues)],
		FilterExpression:   everyTag,
		BatchSize:          int32(*batch),
		InvisibleDuration:  durationpb.New(invisibleTime),
		LongPollingTimeout: durationpb.New(pollTime),
	})
	var messages []*v2.Message
	var status *v2.Status
	for err == nil {
		var response *v2.ReceiveMessageResponse
		response, err = stream.Recv()
		if message := response.GetMessage(); message != nil {
			messages = append(messages, message)
		} else if response.GetStatus() != nil {
			status = response.GetStatus()
		}
	}
	if !errors.Is(err, io.EOF) {
		return nil, failure("ReceiveMessage", nil, err)
	}
	if status.GetCode() == v2.Code_MESSAGE_NOT_FOUND {
		return nil, nil
	}
	return messages, failure("ReceiveMessage", status, nil)
}

func (c *client) acknowledge(message *v2.Message) error {
	ctx, cancel := c.call(callTimeout)
	defer cancel()
	properties := message.GetSystemProperties()
	response, err := c.AckMessage(ctx, &v2.AckMessageRequest{
		Group:   c.group,
		Topic:   c.topic,
		Entries: []*v2.AckMessageEntry{{MessageId: properties.GetMessageId(), ReceiptHandle: properties.GetReceiptHandle()}},
	})
	return failure("AckMessage", response.GetStatus(), err)
}

func (c *client) call(timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.withHeaders(context.Background()), timeout)
}

// The request id differs in each call, so HTTP/2 cannot take it from its table of headers.
func (c *client) withHeaders(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx,
		"x-mq-language", "GO",
		"x-mq-protocol", "v2",
		"x-mq-request-id", fmt.Sprintf("%018x%018x", rand.Uint64(), rand.Uint64()),
		"x-mq-client-version", "5.1.4",
		"x-mq-client-id", c.id,
		"x-mq-namespace", "",
		"x-mq-date-time", time.Now().UTC().Format("20060102T150405Z"),
	)
}

func accessPoint() *v2.Endpoints {
	host, portText, err := net.SplitHostPort(*endpoint)
	must(err)
	port, err := strconv.ParseUint(portText, 10, 16)
	must(err)
	return &v2.Endpoints{Scheme: v2.AddressScheme_IPv4, Addresses: []*v2.Address{{Host: host, Port: int32(port)}}}
}

// Returns nil if the call has succeeded.
func failure(call string, status *v2.Status, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", call, err)
	}
	if status.GetCode() != v2.Code_OK {
		return fmt.Errorf("%s: %d %s", call, status.GetCode(), status.GetMessage())
	}
	return nil
}
