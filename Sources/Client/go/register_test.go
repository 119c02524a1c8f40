package concord

import (
	"strings"
	"testing"
	"time"
)

const registrations, newerLease = "PUT /v1/services/web/a?", "0000000000000009"

// register returns once the instance is registered and its lease has been renewed at the third second.
func (s *stage) register() <-chan error {
	result := start(func() error {
		options := RegisterOptions{TTL: 10 * time.Second, Drain: 50 * time.Millisecond, SkipPortCheck: true}
		return s.client.Register(s.ctx, "web", Instance{ID: "a", Address: "127.0.0.1", Port: 1}, options)
	})
	s.expect("POST /v1/leases?").grant(leaseID)
	s.expect(registrations).reply(201, `{"revision":6}`)
	s.at(3)
	s.expect(renewals).renew(6)
	s.expectNone("PUT")
	return result
}

func TestARegistrationMovesToANewLeaseWithoutAGap(t *testing.T) {
	s := newStage(t)
	s.register()
	s.at(20)
	s.expect("POST /v1/leases?").grant(newerLease)
	s.expect("GET /v1/services/web").reply(200, `{"instances":[{"id":"a","lease":"`+leaseID+`"}]}`)
	again := s.expect(registrations)
	expectEqual(t, strings.Contains(again.body, newerLease), true)
	s.expectNone("DELETE")
	again.reply(200, `{"revision":10}`)
	s.expect("DELETE /v1/leases/" + leaseID)
}

func TestARegistrationDoesNotDisplaceItsSuccessor(t *testing.T) {
	s := newStage(t)
	result := s.register()
	s.at(20)
	s.expect("POST /v1/leases?").grant(newerLease)
	s.expect("GET /v1/services/web").reply(200, `{"instances":[{"id":"a","lease":"0000000000000007"}]}`)
	s.expect("DELETE /v1/leases/" + newerLease)
	expectError(t, receive(t, result, "the conflict"), ErrConflict)
	s.expectNone("PUT")
}

func TestAnInstanceThatCannotBeDrainedIsRemoved(t *testing.T) {
	s := newStage(t)
	result := s.register()
	s.stop()
	s.expect("PUT /v1/services/web/a/drain").refuse(404, "not_found")
	s.expect("DELETE /v1/leases/" + leaseID)
	expectError(t, receive(t, result, "the end"), nil)
}
