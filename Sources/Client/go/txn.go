package concord

import (
	"context"
	"encoding/base64"
	"net/http"
	"strconv"
	"strings"
	"unicode/utf8"
)

// A Txn runs Then if all conditions hold, and otherwise Else, in one revision.
type Txn struct {
	If         []Condition
	Then, Else []Op
}

// A TxnResult describes a transaction that has run.
type TxnResult struct {
	// Succeeded is whether all conditions held.
	Succeeded bool
	Revision  int64
	// Results has an entry for each operation of the branch that has run.
	Results []OpResult
	// ValuesOmitted is set if the answer came too late for the cluster to say what OpGet had read.
	ValuesOmitted bool
}

// An OpResult is the result of one operation.
type OpResult struct {
	// Path has the name that the cluster chose for a sequential node.
	Path string
	// Node is what OpGet has found after the whole transaction, or nil.
	Node *Node
	// Sum is the new value after OpIncrement.
	Sum int64
}

// Transact runs a transaction. If one of its operations fails, nothing changes and that error is returned.
func (c *Client) Transact(ctx context.Context, txn Txn) (TxnResult, error) {
	r, err := txn.request()
	if err != nil {
		return TxnResult{}, err
	}
	var document struct {
		Succeeded     bool
		Revision      int64
		ValuesOmitted bool `json:"values_omitted"`
		Results       []struct {
			Path, Value string
			Node        *nodeDocument
		}
	}
	if _, err := c.fencedWrite(ctx, r, &document); err != nil {
		return TxnResult{}, err
	}
	branch := txn.Else
	if document.Succeeded {
		branch = txn.Then
	}
	if len(document.Results) != len(branch) {
		return TxnResult{}, &Error{Code: "invalid_reply", Detail: "results are missing from the reply", OutcomeUnknown: true}
	}
	result := TxnResult{document.Succeeded, document.Revision, make([]OpResult, len(branch)), document.ValuesOmitted}
	for i, step := range document.Results {
		result.Results[i].Path = step.Path
		// Only an increment has a value here.
		result.Results[i].Sum, _ = strconv.ParseInt(step.Value, 10, 64)
		result.Results[i].Node = (*Node)(step.Node)
	}
	return result, nil
}

func (txn Txn) request() (request, *Error) {
	r := request{method: http.MethodPost, route: "/v1/txn"}
	conditions := []object{}
	for _, condition := range txn.If {
		if _, err := escapePath(condition.path); err != nil {
			return r, err
		}
		conditions = append(conditions, object{"path": condition.path, condition.field: condition.value})
	}
	document := object{"if": conditions}
	for name, branch := range map[string][]Op{"then": txn.Then, "else": txn.Else} {
		steps := []object{}
		for _, op := range branch {
			if _, err := op.check(); err != nil {
				return r, err
			}
			if op.lease != nil {
				r.lease = op.lease
			}
			steps = append(steps, op.document())
		}
		document[name] = steps
	}
	r.body = encode(document)
	return r, nil
}

// A Condition compares a property of one node.
type Condition struct {
	path, field string
	value       any
}

// Exists holds if there is a node at the path.
func Exists(path string) Condition { return Condition{path, "exists", true} }

// Missing holds if there is no node at the path.
func Missing(path string) Condition { return Condition{path, "exists", false} }

// ValueIs holds if the node has this value. Nil is the empty value, so use RevisionIs for a node that may have none.
func ValueIs(path string, value []byte) Condition {
	return Condition{path, "value_base64", base64.StdEncoding.EncodeToString(value)}
}

// RevisionIs holds if Node.Revision is this one. A missing node has the revision 0.
func RevisionIs(path string, revision int64) Condition { return Condition{path, "revision", revision} }

// VersionIs holds if Node.Version is this one. A missing node has the version 0.
func VersionIs(path string, version int64) Condition { return Condition{path, "version", version} }

// An Op is one operation of a transaction.
type Op struct {
	kind, path string
	value      []byte
	options    object
	lease      *Lease
}

// OpPut is Client.Put in a transaction.
func OpPut(path string, value []byte, options ...WriteOption) Op {
	return newOp("put", path, value, options)
}

// OpCreate is Client.Create in a transaction.
func OpCreate(path string, value []byte, options ...WriteOption) Op {
	return newOp("create", path, value, options)
}

// OpDelete is Client.Delete in a transaction.
func OpDelete(path string, options ...WriteOption) Op { return newOp("delete", path, nil, options) }

// OpIncrement is Client.Increment in a transaction.
func OpIncrement(path string, by int64) Op {
	return Op{kind: "increment", path: path, options: object{"by": by}}
}

// OpGet reads a node. A missing one is no error.
func OpGet(path string) Op { return Op{kind: "get", path: path} }

func newOp(kind, path string, value []byte, options []WriteOption) Op {
	op := Op{kind: kind, path: path, value: value, options: object{}}
	for _, option := range options {
		// The zero WriteOption changes nothing.
		if option.name != "" {
			op.options[option.name] = option.value
		}
		if option.lease != nil {
			op.lease = option.lease
		}
	}
	return op
}

var optionsTaken = map[string]string{
	"put": " if_revision parents lease ttl ", "create": " sequential parents lease ttl ",
	"delete": " if_revision recursive ", "increment": " by ",
}

// check returns the escaped path of a valid operation.
func (op Op) check() (string, *Error) {
	for name := range op.options {
		if !strings.Contains(optionsTaken[op.kind], " "+name+" ") {
			return "", invalid("%s does not take the option %s", op.kind, name)
		}
	}
	if op.options["lease"] == "" {
		return "", invalid("Ephemeral needs the lease of WithLease or of a lock, not nil")
	}
	prefix, isSequential := op.options["sequential"].(string)
	if !utf8.ValidString(prefix) {
		return "", invalid("the prefix %q is not UTF-8", prefix)
	}
	if isSequential || op.kind == "get" {
		return escapePath(op.path)
	}
	return routeBelow("", op.path)
}

func (op Op) document() object {
	document := object{"op": op.kind, "path": op.path}
	if op.kind == "put" || op.kind == "create" {
		document["value_base64"] = base64.StdEncoding.EncodeToString(op.value)
	}
	for name, value := range op.options {
		document[name] = value
	}
	return document
}
