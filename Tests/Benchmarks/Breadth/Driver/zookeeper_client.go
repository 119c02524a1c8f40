// A client of ZooKeeper's protocol, which many goroutines may share.

package main

import (
	"bufio"
	"encoding/binary"
	"io"
	"math/rand"
	"net"
	"sync"
	"time"
)

type zk struct {
	net.Conn
	sync.Mutex
	xid     int
	pending chan chan zkReply
	events  chan string
}

type zkReply struct {
	code int32
	body []byte
}

type zkRequest struct {
	op   int
	body []byte
}

// jute encodes values as ZooKeeper does, and takes bytes as they are.
func jute(parts ...interface{}) (out []byte) {
	for _, part := range parts {
		switch value := part.(type) {
		case int:
			out = binary.BigEndian.AppendUint32(out, uint32(value))
		case int64:
			out = binary.BigEndian.AppendUint64(out, uint64(value))
		case bool:
			out = append(out, choose[byte](value, 1, 0))
		case string:
			out = append(binary.BigEndian.AppendUint32(out, uint32(len(value))), value...)
		case []byte:
			out = append(out, value...)
		}
	}
	return
}

const (
	opCreate, opDelete, opExists, opGetData, opSetData = 1, 2, 3, 4, 5
	opSync, opPing, opGetChildren2, opCheck, opMulti   = 9, 11, 12, 13, 14
	opSetWatches, opCloseSession                       = 101, -11
	notificationXID, pingXID                           = -1, -2
	connectionLoss, noNode                             = -4, -101
	ephemeral, sequential                              = 1, 2
)

func create(path, value string, flags int) zkRequest {
	return zkRequest{opCreate, jute(path, value, 1, 31, "world", "anyone", flags)}
}
func remove(path string) zkRequest               { return zkRequest{opDelete, jute(path, -1)} }
func exists(path string, watch bool) zkRequest   { return zkRequest{opExists, jute(path, watch)} }
func getData(path string, watch bool) zkRequest  { return zkRequest{opGetData, jute(path, watch)} }
func setData(path, value string) zkRequest       { return zkRequest{opSetData, jute(path, value, -1)} }
func children(path string, watch bool) zkRequest { return zkRequest{opGetChildren2, jute(path, watch)} }
func check(path string) zkRequest                { return zkRequest{opCheck, jute(path, -1)} }

func multi(steps ...zkRequest) zkRequest {
	var body []byte
	for _, step := range steps {
		body = append(body, jute(step.op, false, -1, step.body)...)
	}
	return zkRequest{opMulti, append(body, jute(-1, true, -1)...)}
}

func readPacket(reader io.Reader) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(reader, length[:]); err != nil {
		return nil, err
	}
	packet := make([]byte, binary.BigEndian.Uint32(length[:]))
	_, err := io.ReadFull(reader, packet)
	return packet, err
}

func (s *side) zk(member int) *zk { return s.zkWithRoom(member, 64) }

// zkWithRoom opens a session that can hold so many unread notifications.
func (s *side) zkWithRoom(member, events int) *zk {
	connection, err := net.Dial("tcp", address(member%s.members, zkPort))
	must(err)
	z := &zk{Conn: connection, pending: make(chan chan zkReply, 512), events: make(chan string, events)}
	z.SetDeadline(time.Now().Add(40 * time.Second))
	z.Write(jute(string(jute(0, int64(0), 40000, int64(0), string(make([]byte, 16)), false))))
	if _, err = readPacket(z); err != nil {
		z.Close()
		panic(err)
	}
	z.SetDeadline(time.Now().Add(3 * rowSecondsMax * time.Second))
	ping := time.AfterFunc(time.Hour, func() {})
	ping = time.AfterFunc(time.Duration(5000+rand.Intn(5000))*time.Millisecond, func() {
		if z.ping() == nil {
			ping.Reset(10 * time.Second)
		}
	})
	go z.read()
	return z
}

// read passes on replies and notifications until the connection ends.
func (z *zk) read() {
	for reader := bufio.NewReader(z.Conn); ; {
		packet, err := readPacket(reader)
		if err != nil {
			z.Close()
			close(z.events)
			z.Lock()
			defer z.Unlock()
			for len(z.pending) > 0 {
				<-z.pending <- zkReply{code: connectionLoss}
			}
			return
		}
		switch int32(binary.BigEndian.Uint32(packet)) {
		case notificationXID:
			z.events <- string(packet[28:])
		case pingXID:
		default:
			<-z.pending <- zkReply{int32(binary.BigEndian.Uint32(packet[12:])), packet[16:]}
		}
	}
}

func (z *zk) ping() error {
	z.Lock()
	defer z.Unlock()
	_, err := z.Write(jute(8, pingXID, opPing))
	return err
}

func (z *zk) try(request zkRequest) zkReply {
	reply := make(chan zkReply, 1)
	z.Lock()
	z.xid++
	z.pending <- reply
	_, err := z.Write(jute(8+len(request.body), z.xid, request.op, request.body))
	z.Unlock()
	must(err)
	return <-reply
}

func (z *zk) do(request zkRequest) []byte {
	reply := z.try(request)
	expect(reply.code == 0, "operation", request.op, "failed with", reply.code)
	expect(request.op != opMulti || reply.body[0] != 0xff, "a multi failed")
	return reply.body
}

func (z *zk) event() {
	_, isOpen := <-z.events
	expect(isOpen, "the connection was closed")
}

func (z *zk) close() {
	z.try(zkRequest{op: opCloseSession})
	z.Close()
}

func names(body []byte) (all []string) {
	for count, rest := binary.BigEndian.Uint32(body), body[4:]; count > 0; count-- {
		length := binary.BigEndian.Uint32(rest)
		all, rest = append(all, string(rest[4:4+length])), rest[4+length:]
	}
	return
}

// sessions runs work with sessions that end afterwards.
func (s *side) sessions(count int, work func([]*zk)) {
	all := make([]*zk, count)
	parallel(16, count, func(_, i int) { all[i] = s.zk(i) })
	defer parallel(16, count, func(_, i int) { all[i].close() })
	work(all)
}
