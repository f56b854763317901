package main

import (
	"encoding/binary"
	"encoding/gob"
	"io"
	"strconv"

	"github.com/hashicorp/raft"
)

type counts struct{ entries map[string]int }

func (*counts) fill(from, to int) []byte {
	command := binary.BigEndian.AppendUint32(make([]byte, 0, 8), uint32(from))
	return binary.BigEndian.AppendUint32(command, uint32(to))
}

func (c *counts) change(index int) []byte {
	return c.fill(index, index+1)
}

func (c *counts) Apply(entry *raft.Log) any {
	from, to := binary.BigEndian.Uint32(entry.Data), binary.BigEndian.Uint32(entry.Data[4:])
	for index := from; index < to; index++ {
		c.entries["item/"+strconv.Itoa(int(index))]++
	}
	return nil
}

func (c *counts) Snapshot() (raft.FSMSnapshot, error) {
	return snapshot{columnsOf(c.entries)}, nil
}

func (c *counts) Restore(source io.ReadCloser) error {
	var saved columns
	exitOn(gob.NewDecoder(source).Decode(&saved))
	c.entries = saved.toMap()
	return nil
}
