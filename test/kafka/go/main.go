// Checks with sarama, kafka-go and franz-go. The arguments choose checks; the default is all.
package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"
)

const checkLimit = 180 * time.Second

var plain, guarded = os.Getenv("KAFKA_PLAIN"), os.Getenv("KAFKA_SASL")

// A check gets its name for its topics and users, and panics if it fails.
var checks = map[string]func(context.Context, string){
	"sarama-acls":             saramaAcls,
	"sarama-without-users":    saramaWithoutUsers,
	"sarama-log-sizes":        saramaLogSizes,
	"kafka-go-user":           kafkaGoUser,
	"kafka-go-quotas":         kafkaGoQuotas,
	"kafka-go-leaders":        kafkaGoLeaders,
	"franz-go-large-requests": franzLargeRequests,
	"franz-go-new-topic-id":   franzNewTopicID,
	"fetch-sessions":          fetchSessions,
	"franz-go-long-name":      franzLongName,
}

func main() {
	names := slices.Sorted(maps.Keys(checks))
	if wanted := os.Args[1:]; len(wanted) > 0 {
		names = slices.DeleteFunc(names, func(name string) bool { return !slices.Contains(wanted, name) })
	}
	fmt.Println("@plan", strings.Join(names, " "))
	for _, name := range names {
		ctx, cancel := context.WithTimeout(context.Background(), checkLimit)
		began := time.Now()
		if failure := failureOf(func() { checks[name](ctx, name) }); failure != nil {
			fmt.Println("@not-ok", name, strings.ReplaceAll(fmt.Sprint(failure), "\n", " | "))
		} else {
			fmt.Println("@ok", name, time.Since(began).Milliseconds())
		}
		cancel()
	}
}

func failureOf(step func()) (failure any) {
	defer func() { failure = recover() }()
	step()
	return nil
}

// eventually repeats a step until it passes. Kafka applies changes after it has responded.
func eventually(ctx context.Context, step func()) {
	for failure := failureOf(step); failure != nil; failure = failureOf(step) {
		if time.Sleep(200 * time.Millisecond); ctx.Err() != nil {
			panic(failure)
		}
	}
}

func succeed(err error) {
	if err != nil {
		panic(err)
	}
}

func fail(err, expected error) {
	if !errors.Is(err, expected) {
		panic(fmt.Sprintf("got the error %v, expected %v", err, expected))
	}
}

func must[T any](value T, err error) T {
	succeed(err)
	return value
}

func equal[T any](what string, got, expected T) {
	if !reflect.DeepEqual(got, expected) {
		panic(fmt.Sprintf("%s: got %+v, expected %+v", what, got, expected))
	}
}
