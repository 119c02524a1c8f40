package concord

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"
)

// RegisterOptions are the settings of Register.
type RegisterOptions struct {
	// TTL is how long the instance stays registered after a crash. The default is 15 seconds.
	TTL time.Duration
	// Drain is how long callers get to notice that the instance is leaving. The default is seven seconds, and a
	// negative duration means none.
	Drain time.Duration
	// SkipPortCheck registers the instance without waiting for its address to accept TCP connections.
	SkipPortCheck bool
	// Checks keep the instance off the list until each has passed, and whenever one fails. There may be eight.
	Checks []Check
}

// Register keeps an instance registered until the context ends. It then takes the instance off the list, waits for
// the drain period, and returns nil. Keep serving until then.
//
// Register waits out any outage, and registers the instance again if it was lost. After the first registration, that
// includes a refusal of the access token and a proxy's error page. It returns early only if the cluster refuses the
// instance, or with ErrConflict if another process has taken over its id.
func (c *Client) Register(ctx context.Context, service string, instance Instance, options RegisterOptions) error {
	r, err := c.newRegistrar(service, instance, options)
	if err != nil {
		return err
	}
	defer c.delayClose()()
	ctx, cancel := c.untilClosed(ctx)
	defer cancel()
	defer func() {
		for _, lease := range []*Lease{r.former, r.lease} {
			if lease != nil {
				lease.giveUp()
			}
		}
	}()
	for ctx.Err() == nil {
		err := r.step(ctx)
		if err == nil || ctx.Err() != nil {
			continue
		}
		if !err.isTransient && !err.Is(ErrLeaseLost) && err.Status != http.StatusInsufficientStorage && !r.outlasts(err) {
			return err
		}
		r.warn(err.Detail)
		sleep(ctx, refusalPause)
	}
	r.drain()
	if err := c.interruption(context.Background()); err != nil {
		return err
	}
	return nil
}

type registrar struct {
	*recovery
	client              *Client
	service             string
	instance            Instance
	options             RegisterOptions
	serviceRoute, route string
	checks              *checkSet
	// logged has the status of each local check in its latest message.
	logged fields
	// lease is the latest one under which the instance may be registered.
	lease *Lease
	// former is revoked only once the instance has moved to the new lease, so that the list has no gap.
	former *Lease
}

func (c *Client) newRegistrar(service string, instance Instance, options RegisterOptions) (*registrar, *Error) {
	if instance.Address == "" || instance.Port < 1 || instance.Port > 65535 || instance.Weight < 0 {
		return nil, invalid("an instance needs an address, a port from 1 to 65535, and no negative weight")
	}
	if instance.ID == "" {
		instance.ID = instance.HostPort()
	}
	if options.TTL == 0 {
		options.TTL = registrationTTLDefault
	}
	if options.Drain == 0 {
		options.Drain = drainDefault
	}
	r := &registrar{client: c, service: service, instance: instance, options: options, logged: fields{}}
	r.recovery = c.newRecovery("an instance may not be registered", "an instance is registered", "service", service, "instance", instance.ID)
	var err *Error
	if r.checks, err = c.newCheckSet(options.Checks); err != nil {
		return nil, err
	}
	if r.serviceRoute, err = routeNamed("/v1/services", service); err == nil {
		r.route, err = routeNamed(r.serviceRoute, instance.ID)
	}
	return r, err
}

// step registers the instance, and then waits until its lease is lost or what that owns has changed. Registering again
// repairs a removal, and reveals a takeover.
func (r *registrar) step(ctx context.Context) *Error {
	if r.lease == nil || r.lease.check() != nil {
		if err := r.replaceLease(ctx); err != nil {
			return err
		}
	}
	known := r.client.keeper.revision(r.lease)
	var document struct{ Revision int64 }
	put := request{method: http.MethodPut, route: r.route, body: r.body(), lease: r.lease}
	if _, err := r.client.call(ctx, put, &document); err != nil {
		if err.Is(ErrLeaseLost) {
			r.lease.lose(err.Detail)
		}
		return err
	}
	if r.former != nil {
		r.former.revoke()
		r.former = nil
	}
	if !r.hasWorked && !r.isTroubled {
		r.note(Logger.Info, r.relief)
	}
	r.worked()
	if document.Revision > known {
		known = document.Revision
	}
	for reported := (fields{}); r.lease.check() == nil && r.client.keeper.revision(r.lease) <= known; {
		if err := r.report(ctx, reported); err != nil {
			// Registering again repairs a removal, and reveals a takeover.
			err = err.withOutcome(false)
			err.isTransient = err.isTransient || err.Is(ErrNotFound) || err.Is(ErrConflict)
			return err
		}
		select {
		case <-r.checks.changed:
		case <-r.lease.changed:
		case <-ctx.Done():
			return nil
		}
	}
	if err := r.lease.check(); err != nil {
		r.warn(err.Detail)
	}
	return nil
}

// report sends the statuses of local checks that differ from those reported.
func (r *registrar) report(ctx context.Context, reported fields) *Error {
	for _, check := range r.checks.checks {
		result := r.checks.result(check.Name)
		if result.status == reported[check.Name] {
			continue
		}
		if _, err := r.client.call(ctx, request{
			method: http.MethodPut, route: r.route + "/checks/" + check.Name, query: fields{"lease": r.lease.id},
			body: encode(object{"status": result.status, "reason": result.reason}), lease: r.lease,
		}, nil); err != nil {
			return err
		}
		reported[check.Name] = result.status
		level := Logger.Warn
		if result.status == passing {
			level = Logger.Info
		}
		if r.logged[check.Name] != result.status {
			r.note(level, "a check is "+result.status, "check", check.Name, "reason", result.reason)
		}
		r.logged[check.Name] = result.status
	}
	return nil
}

func (r *registrar) replaceLease(ctx context.Context) *Error {
	r.waitForPort(ctx)
	r.checks.start(ctx)
	lease, err := r.client.grant(ctx, r.options.TTL, r.client.now())
	if err != nil {
		return err
	}
	// Lease ids of different clusters cannot be compared. There, the later registration wins.
	if r.lease != nil && r.lease.cluster == lease.cluster {
		if err := r.requireNoSuccessor(ctx); err != nil {
			lease.revoke()
			return err
		}
	}
	if r.former == nil {
		r.former = r.lease
	}
	r.lease = lease
	return nil
}

// requireNoSuccessor keeps a new lease from displacing a process that took over during an outage. Lease ids rise.
func (r *registrar) requireNoSuccessor(ctx context.Context) *Error {
	var document struct{ Instances []struct{ ID, Lease string } }
	read := request{method: http.MethodGet, route: r.serviceRoute, query: fields{"all": ""}, lease: r.lease}
	if _, err := r.client.call(ctx, read, &document); err != nil {
		return err
	}
	for _, other := range document.Instances {
		if other.ID == r.instance.ID && other.Lease > r.lease.id {
			return &Error{Code: "conflict", Detail: fmt.Sprintf("another process has registered %s of %s", other.ID, r.service)}
		}
	}
	return nil
}

func (r *registrar) waitForPort(ctx context.Context) {
	dialer := net.Dialer{Timeout: attemptTimeout}
	for begun := r.client.now(); !r.options.SkipPortCheck && ctx.Err() == nil; sleep(ctx, portCheckInterval) {
		connection, err := dialer.DialContext(ctx, "tcp", r.instance.HostPort())
		if err == nil {
			connection.Close()
			return
		}
		if r.client.now()-begun >= portWarningDelay {
			r.warn(err.Error())
		}
	}
}

func (r *registrar) body() []byte {
	i := r.instance
	document := object{"lease": r.lease.id, "address": i.Address, "port": i.Port}
	if len(i.Tags) > 0 {
		document["tags"] = i.Tags
	}
	if i.Zone != "" {
		document["zone"] = i.Zone
	}
	if i.Weight != 0 {
		document["weight"] = i.Weight
	}
	if len(i.Metadata) > 0 {
		document["metadata"] = i.Metadata
	}
	if checks := r.checks.documents(); len(checks) > 0 {
		document["checks"] = checks
	}
	return encode(document)
}

// drain also waits if the cluster cannot be told, because callers may still have the instance.
func (r *registrar) drain() {
	if r.lease == nil {
		return
	}
	ctx, cancel := r.client.untilClosed(context.Background())
	defer cancel()
	r.note(Logger.Info, "an instance is draining")
	_, err := r.client.call(ctx, request{
		method: http.MethodPut, route: r.route + "/drain", query: fields{"lease": r.lease.id},
		body: encode(object{"draining": true}), lease: r.lease, timeout: r.client.releaseWait,
	}, nil)
	if err != nil && ctx.Err() == nil {
		// The end of the leases takes the instance off the list too, even if its registration is still on its way.
		r.note(Logger.Warn, "an instance could not be drained", "reason", err.Detail)
		r.lease.revoke()
		if r.former != nil {
			r.former.revoke()
		}
	}
	sleep(ctx, r.options.Drain)
}
