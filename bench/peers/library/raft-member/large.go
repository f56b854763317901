package main

import (
	"encoding/gob"
	"io"

	"github.com/hashicorp/raft"
)

// large adds up the lengths of its commands.
type large struct {
	command []byte
	sum     int
}

func newLarge(commandBytes int) *large {
	command := make([]byte, commandBytes)
	for index := range command {
		command[index] = byte(index * 31)
	}
	return &large{command: command}
}

func (l *large) fill(int, int) []byte { return l.command }
func (l *large) change(int) []byte    { return l.command }

func (l *large) Apply(entry *raft.Log) any {
	l.sum += len(entry.Data)
	return nil
}

func (l *large) Snapshot() (raft.FSMSnapshot, error) {
	return snapshot{l.sum}, nil
}

func (l *large) Restore(source io.ReadCloser) error {
	return gob.NewDecoder(source).Decode(&l.sum)
}
