// The closed loop of `flotilla bench versus` for etcd's raft and wal packages. Three members run in this process and
// exchange messages over channels. The state machine is an in-memory map.
//
// Usage: etcd-raft put|read <outstanding> <value bytes> <entries per snapshot> <warm-up ms> <measurement ms>
//
// Writes the logs and the latencies to the current directory. runProgram in src/tools/bench/versus/program.ts describes
// the output.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/etcd/etcdserver/api/snap"
	"go.etcd.io/etcd/pkg/fileutil"
	"go.etcd.io/etcd/raft"
	"go.etcd.io/etcd/raft/raftpb"
	"go.etcd.io/etcd/wal"
	"go.etcd.io/etcd/wal/walpb"
	"go.uber.org/zap"
)

const (
	members = 3
	keys    = 1000
	// These are the values that etcd itself uses.
	tick            = 100 * time.Millisecond
	electionTicks   = 10
	maxMessageBytes = 1 << 20
	maxInflight     = 512
	entriesKept     = 5000
	maxFiles        = 5
	purgeEvery      = 30 * time.Second
	// maxGroup is the maximum number of commands in one proposal message.
	maxGroup = 4096
)

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// A member is a raft.Node with its log, its state machine and the loop that handles its Ready values.
type member struct {
	id            uint64
	node          raft.Node
	storage       *raft.MemoryStorage
	wal           *wal.WAL
	snapshots     *snap.Snapshotter
	snapshotEvery uint64
	inbox         chan raftpb.Message
	others        map[uint64]*member
	leads         int32

	// The fields below are owned by the loop.
	state     map[string][]byte
	members   raftpb.ConfState
	applied   uint64
	snapshot  uint64
	saving    sync.WaitGroup
	readIndex uint64

	// clients is nil except on the leader.
	clients *clients
}

// clients are the channels between the clients and the leader's loop.
type clients struct {
	answers []chan struct{}
	// reads holds the keys that the current round reads, by client. The loop serves them once it has applied the
	// confirmed read index, and then signals readsDone.
	reads     map[int]string
	readsDone chan struct{}
}

func newMember(id uint64, snapshotEvery uint64) *member {
	folder := fmt.Sprint("member", id)
	logs, snapshots := filepath.Join(folder, "wal"), filepath.Join(folder, "snap")
	must(os.MkdirAll(snapshots, 0o700))
	w, err := wal.Create(zap.NewNop(), logs, nil)
	must(err)
	fileutil.PurgeFile(zap.NewNop(), logs, "wal", maxFiles, purgeEvery, nil)
	fileutil.PurgeFile(zap.NewNop(), snapshots, "snap", maxFiles, purgeEvery, nil)
	return &member{
		id:            id,
		storage:       raft.NewMemoryStorage(),
		wal:           w,
		snapshots:     snap.New(zap.NewNop(), snapshots),
		snapshotEvery: snapshotEvery,
		inbox:         make(chan raftpb.Message, 4096),
		others:        map[uint64]*member{},
		state:         map[string][]byte{},
	}
}

func (m *member) start(peers []raft.Peer) {
	m.node = raft.StartNode(&raft.Config{
		ID:              m.id,
		ElectionTick:    electionTicks,
		HeartbeatTick:   1,
		Storage:         m.storage,
		MaxSizePerMsg:   maxMessageBytes,
		MaxInflightMsgs: maxInflight,
		CheckQuorum:     true,
		PreVote:         true,
		Logger:          &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	}, peers)
	go func() {
		for message := range m.inbox {
			m.node.Step(context.Background(), message)
		}
	}()
	go func() {
		ticks := time.Tick(tick)
		for {
			select {
			case <-ticks:
				m.node.Tick()
			case ready := <-m.node.Ready():
				m.handle(ready)
			}
		}
	}()
}

func (m *member) isLeader() bool { return atomic.LoadInt32(&m.leads) == 1 }

func (m *member) handle(ready raft.Ready) {
	if ready.SoftState != nil {
		leads := int32(0)
		if ready.SoftState.RaftState == raft.StateLeader {
			leads = 1
		}
		atomic.StoreInt32(&m.leads, leads)
	}
	// As in etcd, a leader sends its entries in parallel with writing them. A follower must write before it replies.
	isLeader := m.isLeader()
	if isLeader {
		m.send(ready.Messages)
	}
	must(m.wal.Save(ready.HardState, ready.Entries))
	if !raft.IsEmptySnap(ready.Snapshot) {
		panic("a member fell so far behind that it was sent a snapshot")
	}
	must(m.storage.Append(ready.Entries))
	if !isLeader {
		m.send(ready.Messages)
	}
	for _, entry := range ready.CommittedEntries {
		m.apply(entry)
	}
	if m.applied-m.snapshot >= m.snapshotEvery {
		m.takeSnapshot()
	}
	for _, confirmed := range ready.ReadStates {
		m.readIndex = confirmed.Index
	}
	if m.readIndex != 0 && m.applied >= m.readIndex {
		m.readIndex = 0
		m.answerReads()
	}
	m.node.Advance()
}

func (m *member) send(messages []raftpb.Message) {
	for _, message := range messages {
		if to := m.others[message.To]; to != nil {
			to.inbox <- message
		}
	}
}

func (m *member) apply(entry raftpb.Entry) {
	m.applied = entry.Index
	switch {
	case entry.Type == raftpb.EntryConfChange:
		var change raftpb.ConfChange
		must(change.Unmarshal(entry.Data))
		m.members = *m.node.ApplyConfChange(change)
	case len(entry.Data) > 0:
		client, key, value := decode(entry.Data)
		m.state[key] = value
		if m.clients != nil {
			m.clients.answers[client] <- struct{}{}
		}
	}
}

func (m *member) answerReads() {
	for client, key := range m.clients.reads {
		if m.state[key] == nil {
			panic("a key is missing: " + key)
		}
		m.clients.answers[client] <- struct{}{}
	}
	m.clients.readsDone <- struct{}{}
}

// takeSnapshot copies the state, and writes it in the background, as etcd does.
func (m *member) takeSnapshot() {
	state := make(map[string][]byte, len(m.state))
	for key, value := range m.state {
		state[key] = value
	}
	index, members := m.applied, m.members
	m.snapshot = index
	m.saving.Wait()
	m.saving.Add(1)
	go func() {
		defer m.saving.Done()
		data, err := json.Marshal(state)
		must(err)
		snapshot, err := m.storage.CreateSnapshot(index, &members, data)
		must(err)
		must(m.snapshots.SaveSnap(snapshot))
		must(m.wal.SaveSnapshot(walpb.Snapshot{Index: snapshot.Metadata.Index, Term: snapshot.Metadata.Term}))
		must(m.wal.ReleaseLockTo(snapshot.Metadata.Index))
		if index > entriesKept {
			if err := m.storage.Compact(index - entriesKept); err != raft.ErrCompacted {
				must(err)
			}
		}
	}()
}

// A command consists of its client, the length of its key, the key and the value.
func encode(client int, key string, value []byte) []byte {
	data := make([]byte, 5, 5+len(key)+len(value))
	binary.BigEndian.PutUint32(data, uint32(client))
	data[4] = byte(len(key))
	return append(append(data, key...), value...)
}

func decode(data []byte) (client int, key string, value []byte) {
	end := 5 + int(data[4])
	return int(binary.BigEndian.Uint32(data)), string(data[5:end]), data[end:]
}

func startMembers(snapshotEvery uint64) []*member {
	var all []*member
	var peers []raft.Peer
	for id := uint64(1); id <= members; id++ {
		all = append(all, newMember(id, snapshotEvery))
		peers = append(peers, raft.Peer{ID: id})
	}
	for _, from := range all {
		for _, to := range all {
			if from != to {
				from.others[to.id] = to
			}
		}
	}
	for _, m := range all {
		m.start(peers)
	}
	return all
}

func findLeader(all []*member) *member {
	for {
		for _, m := range all {
			if m.isLeader() {
				return m
			}
		}
		time.Sleep(time.Millisecond)
	}
}

// proposeAll proposes incoming commands, batching all that are queued into one message.
func proposeAll(leader *member, commands <-chan []byte) {
	for command := range commands {
		entries := []raftpb.Entry{{Data: command}}
		for len(entries) < maxGroup && len(commands) > 0 {
			entries = append(entries, raftpb.Entry{Data: <-commands})
		}
		must(leader.node.Step(context.Background(), raftpb.Message{Type: raftpb.MsgProp, Entries: entries}))
	}
}

type read struct {
	client int
	key    string
}

// readAll serves incoming reads with one ReadIndex round at a time, as etcd does. All queued reads share a round, in
// which the leader confirms its leadership.
func readAll(leader *member, reads <-chan read) {
	for number := uint64(1); ; number++ {
		one := <-reads
		round := map[int]string{one.client: one.key}
		for len(reads) > 0 {
			next := <-reads
			round[next.client] = next.key
		}
		leader.clients.reads = round
		// Each round has a unique number, so that a late reply to one round cannot confirm the next.
		must(leader.node.ReadIndex(context.Background(), binary.BigEndian.AppendUint64(nil, number)))
		<-leader.clients.readsDone
	}
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func main() {
	var numbers []int
	for _, text := range os.Args[2:] {
		number, err := strconv.Atoi(text)
		must(err)
		numbers = append(numbers, number)
	}
	operation, outstanding, valueBytes, snapshotEvery := os.Args[1], numbers[0], numbers[1], numbers[2]
	warmUp, span := time.Duration(numbers[3])*time.Millisecond, time.Duration(numbers[4])*time.Millisecond

	value := bytes.Repeat([]byte("x"), valueBytes)
	names := make([]string, keys)
	for i := range names {
		names[i] = fmt.Sprint("k", i)
	}
	answers := make([]chan struct{}, outstanding)
	for i := range answers {
		answers[i] = make(chan struct{}, 1)
	}
	leader := findLeader(startMembers(uint64(snapshotEvery)))
	// This write is visible to the leader's loop: it happens before the channel send of the first command.
	leader.clients = &clients{answers: answers, readsDone: make(chan struct{}, 1)}
	commands := make(chan []byte, outstanding)
	reads := make(chan read, outstanding)
	go proposeAll(leader, commands)
	go readAll(leader, reads)

	put := func(client int, key string) {
		commands <- encode(client, key, value)
		<-answers[client]
	}
	get := func(client int, key string) {
		reads <- read{client, key}
		<-answers[client]
	}
	call := put
	if operation == "read" {
		for _, key := range names {
			put(0, key)
		}
		call = get
	}

	const (
		warmingUp = iota
		measuring
		over
	)
	var phase int32 = warmingUp
	var done sync.WaitGroup
	var count int64
	latencies := make([][]time.Duration, outstanding)
	for client := 0; client < outstanding; client++ {
		done.Add(1)
		go func(client int) {
			defer done.Done()
			for round := 0; atomic.LoadInt32(&phase) != over; round++ {
				from := time.Now()
				call(client, names[(client*31+round)%keys])
				if atomic.LoadInt32(&phase) == measuring {
					latencies[client] = append(latencies[client], time.Since(from))
					atomic.AddInt64(&count, 1)
				}
			}
		}(client)
	}
	time.Sleep(warmUp)
	cpu, began := cpuTime(), time.Now()
	atomic.StoreInt32(&phase, measuring)
	time.Sleep(span)
	for atomic.LoadInt64(&count) == 0 {
		time.Sleep(time.Millisecond)
	}
	atomic.StoreInt32(&phase, over)
	took, used := time.Since(began), cpuTime()-cpu
	done.Wait()

	file, err := os.Create("latencies")
	must(err)
	writer := bufio.NewWriter(file)
	total := 0
	for _, own := range latencies {
		total += len(own)
		for _, latency := range own {
			fmt.Fprintln(writer, latency.Microseconds())
		}
	}
	must(writer.Flush())
	must(file.Close())
	fmt.Println("done", total, took.Microseconds(), used.Milliseconds())
}
