// A process with a member of hashicorp/raft, which answers the requests of ../member.ts.
package main

import (
	"encoding/gob"
	"encoding/json"
	"io"
	"log"
	"math/rand"
	"os"
	"path/filepath"
	"sort"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb"
)

const timeout = 10 * time.Second

func must[T any](value T, err error) T {
	exitOn(err)
	return value
}

func exitOn(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// machine is the counterpart of an entry of MACHINES in ../machines.mjs.
type machine interface {
	raft.FSM
	fill(from, to int) []byte
	change(index int) []byte
}

func newMachine(own settings) machine {
	switch own.Machine {
	case "counts":
		return &counts{map[string]int{}}
	case "large":
		return newLarge(own.CommandBytes)
	case "bank":
		return &bank{balances: map[string]int{}, results: map[string]int{}}
	}
	log.Fatalf("unknown machine %q", own.Machine)
	return nil
}

// columns is a copy of a map. A snapshot needs one, because Persist runs concurrently with Apply.
type columns struct {
	Keys   []string
	Values []int
}

func columnsOf(entries map[string]int) columns {
	copied := columns{make([]string, 0, len(entries)), make([]int, 0, len(entries))}
	for key, value := range entries {
		copied.Keys = append(copied.Keys, key)
		copied.Values = append(copied.Values, value)
	}
	return copied
}

func (c columns) toMap() map[string]int {
	entries := make(map[string]int, len(c.Keys))
	for index, key := range c.Keys {
		entries[key] = c.Values[index]
	}
	return entries
}

type snapshot struct{ state any }

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	exitOn(gob.NewEncoder(sink).Encode(s.state))
	return sink.Close()
}

func (snapshot) Release() {}

type settings struct {
	ID           int
	Data         string
	Addresses    []string
	Machine      string
	CommandBytes int
}

func startNode(own settings, state machine) *raft.Raft {
	address := own.Addresses[own.ID-1]
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(address)
	config.LogOutput = io.Discard
	// With the default of 64, one sync could not serve all callers.
	config.MaxAppendEntries = 1024
	snapshots := must(raft.NewFileSnapshotStore(own.Data, 1, io.Discard))
	bolt := must(raftboltdb.NewBoltStore(filepath.Join(own.Data, "raft.db")))
	transport := must(raft.NewTCPTransport(address, nil, 3, timeout, io.Discard))
	var voters []raft.Server
	for _, each := range own.Addresses {
		voters = append(voters, raft.Server{ID: raft.ServerID(each), Address: raft.ServerAddress(each)})
	}
	exitOn(raft.BootstrapCluster(config, bolt, bolt, snapshots, transport, raft.Configuration{Servers: voters}))
	cached := must(raft.NewLogCache(4096, bolt))
	return must(raft.NewRaft(config, state, cached, bolt, snapshots, transport))
}

type tally struct {
	latenciesMs []float64
	failed      int
}

type member struct {
	node      *raft.Raft
	machine   machine
	isStopped atomic.Bool
	// Each caller sends one tally when it stops.
	tallies     chan tally
	started     time.Time
	latenciesMs []float64
}

func (m *member) call(command []byte) error {
	return m.node.Apply(command, timeout).Error()
}

func (m *member) keepCalling(entries int) {
	var own tally
	for !m.isStopped.Load() {
		index, started := rand.Intn(entries), time.Now()
		if m.call(m.machine.change(index)) != nil {
			own.failed++
		}
		own.latenciesMs = append(own.latenciesMs, time.Since(started).Seconds()*1000)
	}
	m.tallies <- own
}

func (m *member) stop() any {
	m.isStopped.Store(true)
	tallies := make([]tally, cap(m.tallies))
	for caller := range tallies {
		tallies[caller] = <-m.tallies
	}
	seconds, calls, failed := time.Since(m.started).Seconds(), 0, 0
	for _, each := range tallies {
		m.latenciesMs = append(m.latenciesMs, each.latenciesMs...)
		calls += len(each.latenciesMs) - each.failed
		failed += each.failed
	}
	return map[string]any{"calls": calls, "failed": failed, "seconds": seconds}
}

func summarize(latenciesMs []float64) map[string]float64 {
	if len(latenciesMs) == 0 {
		return map[string]float64{}
	}
	sort.Float64s(latenciesMs)
	at := func(share float64) float64 { return latenciesMs[int(share*float64(len(latenciesMs)-1))] }
	return map[string]float64{"p50Ms": at(0.5), "p99Ms": at(0.99), "p999Ms": at(0.999), "slowestMs": at(1)}
}

type request struct {
	Kind                       string
	From, To, Callers, Entries int
}

func (m *member) answer(asked request) any {
	switch asked.Kind {
	case "status":
		stats := m.node.Stats()
		return map[string]any{
			"isLeader": m.node.State() == raft.Leader,
			"term":     json.Number(stats["term"]),
			"applied":  json.Number(stats["applied_index"]),
			"snapshot": json.Number(stats["last_snapshot_index"]),
		}
	case "fill":
		exitOn(m.call(m.machine.fill(asked.From, asked.To)))
	case "start":
		m.isStopped.Store(false)
		m.started = time.Now()
		m.tallies = make(chan tally, asked.Callers)
		for caller := 0; caller < asked.Callers; caller++ {
			go m.keepCalling(asked.Entries)
		}
	case "stop":
		return m.stop()
	case "latencies":
		figures := summarize(m.latenciesMs)
		m.latenciesMs = nil
		return figures
	case "snapshot":
		exitOn(m.node.Snapshot().Error())
	default:
		log.Fatalf("unknown request %q", asked.Kind)
	}
	return nil
}

func main() {
	var own settings
	exitOn(json.Unmarshal([]byte(os.Args[1]), &own))
	state := newMachine(own)
	self := member{node: startNode(own, state), machine: state}
	requests, replies := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for requests.More() {
		var asked request
		exitOn(requests.Decode(&asked))
		exitOn(replies.Encode(self.answer(asked)))
	}
}
