// The load on etcd, through its own client: `etcd-load PLAN`. See `Plan` in ../systems.ts.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand"
	"os"
	"sort"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/clientv3"
	"go.etcd.io/etcd/clientv3/concurrency"
)

type step struct {
	Kind    string
	Callers int
	Seconds float64
	Rate    float64
}

type plan struct {
	Operation                     string
	Endpoints                     []string
	Connections, Keys, ValueBytes int
}

type call func(caller int, key string) error

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// Quorate's client talks to the leader, so this one does too.
func findLeader(endpoints []string) string {
	client := must(clientv3.New(clientv3.Config{Endpoints: endpoints}))
	defer client.Close()
	for _, endpoint := range endpoints {
		if status := must(client.Status(ctx, endpoint)); status.Leader == status.Header.MemberId {
			return endpoint
		}
	}
	panic("etcd has no leader")
}

func fillKeys(p plan, leader string) {
	const keysPerTransaction = 100
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{leader}}))
	defer client.Close()
	value := strings.Repeat("x", p.ValueBytes)
	var puts []clientv3.Op
	for index := 0; index < p.Keys; index++ {
		puts = append(puts, clientv3.OpPut(fmt.Sprint("key-", index), value))
		if len(puts) == keysPerTransaction || index == p.Keys-1 {
			must(client.Txn(ctx).Then(puts...).Commit())
			puts = nil
		}
	}
}

func connect(p plan, leader string) call {
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{leader}}))
	value := strings.Repeat("x", p.ValueBytes)
	switch p.Operation {
	case "put":
		return func(_ int, key string) error { _, err := client.Put(ctx, key, value); return err }
	case "get":
		return func(_ int, key string) error { _, err := client.Get(ctx, key); return err }
	case "watch": // for one caller: a put, and its event at a follower
		follower := p.Endpoints[0]
		if follower == leader {
			follower = p.Endpoints[1]
		}
		watcher := must(clientv3.New(clientv3.Config{Endpoints: []string{follower}}))
		events := watcher.Watch(ctx, "key-", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		<-events
		return func(_ int, key string) error {
			must(client.Put(ctx, key, value))
			event := <-events
			return event.Err()
		}
	case "lock":
		session := must(concurrency.NewSession(client))
		return func(caller int, _ string) error {
			mutex := concurrency.NewMutex(session, fmt.Sprint("lock-", caller))
			if err := mutex.Lock(ctx); err != nil {
				return err
			}
			return mutex.Unlock(ctx)
		}
	}
	panic("unknown operation " + p.Operation)
}

func runClosedLoop(s step, calls []call, keys int) []float64 {
	var all []float64
	var guard sync.Mutex
	var callers sync.WaitGroup
	start := time.Now()
	for caller := 0; caller < s.Callers; caller++ {
		callers.Add(1)
		go func(caller int) {
			defer callers.Done()
			var latencies []float64
			for sent := start; sent.Sub(start).Seconds() < s.Seconds; sent = time.Now() {
				key := fmt.Sprint("key-", rand.Intn(keys))
				must(0, calls[caller%len(calls)](caller, key))
				latencies = append(latencies, 1000*time.Since(sent).Seconds())
			}
			guard.Lock()
			defer guard.Unlock()
			all = append(all, latencies...)
		}(caller)
	}
	callers.Wait()
	return all
}

func runOpenLoop(s step, calls []call, keys int) []float64 {
	var offsets []time.Duration
	for at := 0.0; at < s.Seconds; at += rand.ExpFloat64() / s.Rate {
		offsets = append(offsets, time.Duration(at*float64(time.Second)))
	}
	all := make([]float64, len(offsets))
	var pending sync.WaitGroup
	start := time.Now()
	for index, offset := range offsets {
		due := start.Add(offset)
		time.Sleep(time.Until(due))
		pending.Add(1)
		go func(index int) {
			defer pending.Done()
			must(0, calls[index%len(calls)](index, fmt.Sprint("key-", rand.Intn(keys))))
			all[index] = 1000 * time.Since(due).Seconds()
		}(index)
	}
	pending.Wait()
	return all
}

func summarize(latenciesMs []float64) map[string]float64 {
	if len(latenciesMs) == 0 {
		return map[string]float64{}
	}
	sort.Float64s(latenciesMs)
	at := func(share float64) float64 { return latenciesMs[int(share*float64(len(latenciesMs)-1))] }
	return map[string]float64{"p50Ms": at(0.5), "p99Ms": at(0.99), "p999Ms": at(0.999), "slowestMs": at(1)}
}

func main() {
	var p plan
	must(0, json.Unmarshal([]byte(os.Args[1]), &p))
	leader := findLeader(p.Endpoints)
	if p.Operation == "get" {
		fillKeys(p, leader)
	}
	calls := make([]call, p.Connections)
	for index := range calls {
		calls[index] = connect(p, leader)
	}
	var latenciesMs []float64
	requests, replies := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for requests.More() {
		var s step
		must(0, requests.Decode(&s))
		if s.Kind == "latencies" {
			must(0, replies.Encode(summarize(latenciesMs)))
			latenciesMs = nil
			continue
		}
		loop, start := runClosedLoop, time.Now()
		if s.Rate > 0 {
			loop = runOpenLoop
		}
		added := loop(s, calls, p.Keys)
		must(0, replies.Encode(map[string]any{"calls": len(added), "seconds": time.Since(start).Seconds()}))
		latenciesMs = append(latenciesMs, added...)
	}
}
