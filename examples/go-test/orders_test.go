// A Go test with its own broker. It runs `ternmq`, or the program in the variable TERNMQ.
package orders

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func startBroker(t *testing.T) (addresses map[string]string) {
	broker := exec.Command(cmp.Or(os.Getenv("TERNMQ"), "ternmq"), "start", "--temporary", "--log-level", "warn")
	broker.Stderr = os.Stderr
	output, err := broker.StdoutPipe()
	check(t, err)
	check(t, broker.Start())
	t.Cleanup(func() {
		// Windows has no SIGTERM. There the broker ends with this process.
		if broker.Process.Signal(syscall.SIGTERM) == nil {
			check(t, broker.Wait())
		}
	})
	check(t, json.NewDecoder(output).Decode(&addresses))
	return addresses
}

func TestDeliversAnOrder(t *testing.T) {
	seeds := strings.Split(startBroker(t)["kafka"], ",")
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("orders"))
	check(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	check(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("a book")}).FirstErr())
	fetches := client.PollRecords(ctx, 1)
	check(t, fetches.Err())
	if got := string(fetches.Records()[0].Value); got != "a book" {
		t.Fatalf("received %q", got)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
