package main

import (
	"container/heap"
	"encoding/binary"
	"encoding/gob"
	"encoding/hex"
	"io"
	"math/rand"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
)

const (
	dayMs    = 86_400_000
	idLength = 36
)

// The first byte of a command is its kind.
const (
	// The first account and the end, with four bytes each.
	openAccounts = iota
	// The leader's time and the cents, with eight bytes each, and then the id and the account.
	deposit
)

type bank struct {
	balances, results map[string]int
	expiries          expiryHeap
}

func accountOf(index int) string {
	return "account/" + strconv.Itoa(index)
}

func (*bank) fill(from, to int) []byte {
	command := binary.BigEndian.AppendUint32([]byte{openAccounts}, uint32(from))
	return binary.BigEndian.AppendUint32(command, uint32(to))
}

// Raft has no log time, so the command carries the time. The id is as long as a UUID.
func (*bank) change(index int) []byte {
	var random [idLength / 2]byte
	must(rand.Read(random[:]))
	command := append(make([]byte, 0, 80), deposit)
	command = binary.BigEndian.AppendUint64(command, uint64(time.Now().UnixMilli()))
	command = binary.BigEndian.AppendUint64(command, 500)
	command = append(command, hex.EncodeToString(random[:])...)
	return append(command, accountOf(index)...)
}

func (b *bank) Apply(entry *raft.Log) any {
	kind, fields := entry.Data[0], entry.Data[1:]
	if kind == openAccounts {
		for index := binary.BigEndian.Uint32(fields); index < binary.BigEndian.Uint32(fields[4:]); index++ {
			b.balances[accountOf(int(index))] = 0
		}
		return nil
	}
	nowMs, cents := int64(binary.BigEndian.Uint64(fields)), int(binary.BigEndian.Uint64(fields[8:]))
	id, account := string(fields[16:16+idLength]), string(fields[16+idLength:])
	for len(b.expiries) > 0 && b.expiries[0].DueMs <= nowMs {
		delete(b.results, heap.Pop(&b.expiries).(expiry).ID)
	}
	if earlier, isKnown := b.results[id]; isKnown {
		return earlier
	}
	balance := b.balances[account] + cents
	b.balances[account] = balance
	b.results[id] = balance
	heap.Push(&b.expiries, expiry{nowMs + dayMs, id})
	return balance
}

type savedBank struct {
	Balances, Results columns
	Expiries          expiryHeap
}

func (b *bank) Snapshot() (raft.FSMSnapshot, error) {
	return snapshot{savedBank{columnsOf(b.balances), columnsOf(b.results), append(expiryHeap(nil), b.expiries...)}}, nil
}

func (b *bank) Restore(source io.ReadCloser) error {
	var saved savedBank
	exitOn(gob.NewDecoder(source).Decode(&saved))
	b.balances, b.results, b.expiries = saved.Balances.toMap(), saved.Results.toMap(), saved.Expiries
	return nil
}

type expiry struct {
	DueMs int64
	ID    string
}

// expiryHeap implements heap.Interface, with the earliest expiry first.
type expiryHeap []expiry

func (h expiryHeap) Len() int           { return len(h) }
func (h expiryHeap) Less(i, j int) bool { return h[i].DueMs < h[j].DueMs }
func (h expiryHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *expiryHeap) Push(added any)    { *h = append(*h, added.(expiry)) }

func (h *expiryHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
