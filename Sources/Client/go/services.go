package concord

import (
	"context"
	"net"
	"net/http"
	"strconv"
	"strings"
)

// An Instance is one process of a service.
type Instance struct {
	// ID is unique within the service. The default is HostPort, so a restarted process replaces its old registration.
	ID string
	// Address is a host name, or an IP address without brackets.
	Address string
	Port    int
	Tags    []string
	Zone    string
	// Weight is the instance's relative share of the calls. The default is 1.
	Weight   int
	Metadata map[string]string
}

// HostPort returns the address in the form that net.Dial takes.
func (i Instance) HostPort() string { return net.JoinHostPort(i.Address, strconv.Itoa(i.Port)) }

// A Filter selects instances. An empty field selects all.
type Filter struct {
	Tag, Zone string
}

func (f Filter) query() fields {
	query := fields{}
	if f.Tag != "" {
		query["tag"] = f.Tag
	}
	if f.Zone != "" {
		query["zone"] = f.Zone
	}
	return query
}

type serviceDocument struct{ Instances []Instance }

func (d serviceDocument) instances() []Instance { return d.Instances }

// Instances returns the instances of a service that are healthy and not draining, sorted by id.
func (c *Client) Instances(ctx context.Context, service string, filter Filter) ([]Instance, error) {
	route, err := routeNamed("/v1/services", service)
	if err != nil {
		return nil, err
	}
	var document serviceDocument
	if _, err := c.call(ctx, request{method: http.MethodGet, route: route, query: filter.query()}, &document); err != nil {
		return nil, err
	}
	return document.Instances, nil
}

// FollowInstances calls handle with the result of Instances, at first and whenever that changes. It may skip lists,
// and otherwise behaves like Watch. An outage never looks like an empty list.
func (c *Client) FollowInstances(
	ctx context.Context, service string, filter Filter, handle func([]Instance) error, options ...FollowOption,
) error {
	if handle == nil {
		return nilCallback()
	}
	route, err := routeNamed("/v1/services", service)
	if err != nil {
		return err
	}
	return followState(ctx, c, service, route, filter.query(), serviceDocument.instances, handle, options)
}

func routeNamed(base, name string) (string, *Error) {
	route, err := routeBelow(base, "/"+name)
	if err != nil || strings.Contains(name, "/") {
		return "", invalid("%.200q cannot name a service or an instance: it must be one name of a path", name)
	}
	return route, nil
}
