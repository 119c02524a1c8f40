package main

import (
	"bytes"
	"context"
	"fmt"

	"../cluster"
	pb "go.etcd.io/etcd/etcdserver/etcdserverpb"
)

// A round sends requests to two fresh clusters, until the run is over or their states differ.
type round struct {
	*run
	*generator
	reference, subject *side
	streams            [4]*stream
	hasDiverged        bool
}

func (r *round) play() {
	// Requests that write nothing come first, because the state before the first write is a case of its own.
	r.streams[0] = r.openStream(&pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}}, false)
	for count := 0; count < 40 && r.goesOn(); count++ {
		r.send(pick[message](r.Rand, r.rangeRequest(), r.rangeRequest(), r.nestedTxn(0, true), r.deleteRange()))
		if r.oneIn(8) {
			pick(r.Rand, r.watchStep, r.leaseStep, r.compact)()
		}
	}
	// The costly episodes come by schedule, so that each run has them.
	episodes := []func(){r.largeValues, r.manyKeys}
	for steps := 1; r.goesOn(); steps++ {
		r.step()
		if steps%5000 == 0 {
			episodes[steps/5000%len(episodes)]()
		}
	}
	if !r.hasDiverged && !r.hasFailed() {
		r.settleAll()
		r.compareStates(r.compare)
	}
	for _, s := range r.streams {
		if s != nil {
			s.close()
		}
	}
}

func (r *round) goesOn() bool { return r.needsRequests() && !r.hasDiverged && !r.hasFailed() }

func (r *round) step() {
	switch choice := r.Intn(1000); {
	case choice < 270:
		r.send(r.rangeRequest())
	case choice < 520:
		r.send(r.put())
	case choice < 580:
		r.send(r.deleteRange())
	case choice < 860:
		r.send(r.txn())
	case choice < 960:
		r.leaseStep()
	case choice < 990:
		r.watchStep()
	case choice < 994:
		r.compact()
	case choice < 997:
		r.send(r.longTxn())
	case choice < 998:
		r.send(r.bulkTxn(0, r.lease()))
	default:
		r.sendMalformed()
	}
}

func (r *round) route() route {
	return route{member: r.Intn(3), isGateway: r.oneIn(5), spelling: r.Int63()}
}

// send compares the replies to one request, and returns etcd's.
func (r *round) send(request message) document {
	if r.hasDiverged || r.hasFailed() {
		return nil
	}
	via, name := r.route(), methodOf(request).name
	r.count(via, request)
	expected, got := r.callBoth(request, via)
	r.shapes.noteReply(via, name, expected)
	r.shapes.noteOutcome(request, expected)
	if !r.compare(name, via, request, expected, got) {
		isCompacted := name == "Compact" && (expected["code"] == nil) != (got["code"] == nil)
		r.hasDiverged = isCompacted || !r.compareStates(func(_ string, _ route, _, expected, got any) bool {
			return firstMismatch("", expected, got) == nil
		})
	}
	r.learn(request, expected)
	return expected
}

func (r *round) callBoth(request message, via route) (expected, got document) {
	done := make(chan document)
	go func() { done <- r.reference.call(request, via) }()
	got = r.subject.call(request, via)
	return <-done, got
}

// compareStates compares the revision, all keys and all leases.
func (r *round) compareStates(compare func(what string, via route, request, expected, got any) bool) bool {
	for _, request := range []message{&pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}, &pb.LeaseLeasesRequest{}} {
		if expected, got := r.callBoth(request, route{}); !compare("The state", route{}, request, expected, got) {
			return false
		}
	}
	return len(r.reference.leases.toLocal) == len(r.subject.leases.toLocal)
}

func (r *round) leaseStep() {
	switch choice := r.Intn(20); {
	case choice < 6 && len(r.leases) < 8:
		request := r.grant()
		if id := number(r.send(request), "ID"); id != 0 && request.TTL <= shortTTL {
			// It must not expire, which would happen at different moments.
			r.send(&pb.LeaseRevokeRequest{ID: id})
		}
	case choice < 3 || choice == 6:
		r.send(&pb.LeaseRevokeRequest{ID: r.lease()})
	case choice < 14:
		r.send(&pb.LeaseTimeToLiveRequest{ID: r.lease(), Keys: !r.oneIn(3)})
	case choice < 18:
		r.send(&pb.LeaseKeepAliveRequest{ID: r.lease()})
	default:
		r.send(&pb.LeaseLeasesRequest{})
	}
}

// compact lets the watches catch up first, because it would cancel those that happen to be behind.
func (r *round) compact() {
	r.settleAll()
	r.send(r.compaction())
}

func (r *round) settleAll() {
	for _, s := range r.streams {
		if !r.hasDiverged {
			r.settle(s)
		}
	}
}

// largeValues writes values around the limit of a request, and deletes them in one revision that needs fragments.
func (r *round) largeValues() {
	span := &pb.DeleteRangeRequest{Key: []byte("l/"), RangeEnd: []byte("l0"), PrevKv: true}
	var streams []*stream
	for _, isFragmented := range []bool{true, false} {
		request := &pb.WatchCreateRequest{Key: span.Key, RangeEnd: span.RangeEnd, PrevKv: true, Fragment: isFragmented}
		streams = append(streams, r.openStream(request, true))
	}
	const limit = 1536 << 10
	for index, size := range []int{900_000, 70_000, limit - 200, limit + 1} {
		value := bytes.Repeat([]byte{byte(r.Intn(256))}, size)
		r.send(&pb.PutRequest{Key: []byte(fmt.Sprintf("l/%d", index)), Value: value})
	}
	r.send(&pb.PutRequest{Key: append([]byte("l/"), make([]byte, 65_532)...)})
	r.send(span)
	for _, s := range streams {
		if !r.hasDiverged {
			r.settle(s)
		}
		s.close()
	}
}

// manyKeys makes requests meet more keys than Concord handles on its event loop.
func (r *round) manyKeys() {
	lease := number(r.send(&pb.LeaseGrantRequest{TTL: 36_000}), "ID")
	for page := 0; page < 48; page++ {
		r.send(r.bulkTxn(page, lease))
	}
	start, end := []byte("m/"), []byte("m0")
	read := func() *pb.RangeRequest {
		request := r.rangeRequest()
		request.Key, request.RangeEnd = start, end
		return request
	}
	for count := 0; count < 6; count++ {
		comparison := r.comparison()
		comparison.Key, comparison.RangeEnd = start, end
		steps := []*pb.RequestOp{wrap(r.put()), wrap(read())}
		r.send(&pb.TxnRequest{Compare: []*pb.Compare{comparison}, Success: steps, Failure: steps[1:]})
		r.send(read())
	}
	r.send(&pb.LeaseTimeToLiveRequest{ID: lease, Keys: true})
	deletion := &pb.DeleteRangeRequest{Key: start, RangeEnd: end, PrevKv: r.oneIn(2)}
	if r.oneIn(2) {
		r.send(pick[message](r.Rand, deletion, &pb.TxnRequest{Success: []*pb.RequestOp{wrap(read()), wrap(deletion)}}))
	}
	r.send(&pb.LeaseRevokeRequest{ID: lease})
	for count := 0; count < 4; count++ {
		r.send(read())
	}
	r.compact()
	r.compactedWatch()
}

// compactedWatch starts before the last Compact through the gateway, which chance alone may never do.
func (r *round) compactedWatch() {
	if r.floor > 1 && r.goesOn() {
		r.openStream(&pb.WatchCreateRequest{Key: []byte("m/"), StartRevision: r.floor - 1}, true).close()
	}
}

// sendMalformed compares the gateway's answers to odd bodies. The text of a parser's error is not compared.
func (r *round) sendMalformed() {
	body := pick(r.Rand, ``, `{}`, `{`, `[]`, `{"key":"!"}`, `{"key":1}`, `{"key":null}`, `{"key":"YQ==","limit":"x"}`,
		`{"key":"YQ==","limit":1.5}`, `{"key":"YQ==","limit":null}`, `{"key":"YQ==","keys_only":"yes"}`,
		`{"key":"YQ==","revision":"9223372036854775808"}`,
		` { "key" : "\u0059Q==" , "limit" : 0 , "keys_only" : false , "range_end" : "" } `)
	via := r.route()
	via.isGateway = true
	r.sent++
	ctx, cancel := context.WithTimeout(context.Background(), cluster.Patience)
	defer cancel()
	var replies []document
	for _, s := range []*side{r.reference, r.subject} {
		reply := s.post(ctx, via, "/v3/kv/range", []byte(body))
		s.normalize(nil, reply)
		for _, field := range []string{"error", "message"} {
			if text(reply, field) != "" {
				reply[field] = masked
			}
		}
		replies = append(replies, reply)
	}
	r.shapes.note("odd JSON")
	r.compare("Range with "+body, via, body, replies[0], replies[1])
}
