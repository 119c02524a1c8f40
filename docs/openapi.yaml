openapi: 3.1.0
info:
  title: Concord
  version: "1"
  summary: A linearizable tree of nodes, leases, locks and services over HTTP and JSON.
  description: |
    Any member can serve any request. Reads are linearizable unless they specify `consistency=local`.

    **Values** are sent as raw bytes with any content type. JSON responses carry them in `value` if they are UTF-8, and
    in `value_base64` otherwise. A node without a value (a directory) has `"value": null`. Responses that omit values
    have neither field. To store a file with curl, use `--data-binary @FILE` or `-T FILE`, because `-d @FILE` drops its
    newlines. A write with `Content-Range` gets 400, and any body with a `Content-Encoding` other than `identity` gets
    415. Both have the code `invalid_request`.

    **Paths** are percent-decoded once. Each component is non-empty, valid UTF-8, is not `.` or `..`, and
    contains no slashes or control characters. A path has at most 64 components and 4096 bytes, and no trailing slash.
    Anything else fails with `invalid_path`. Paths are not Unicode-normalized, so composed and decomposed forms are
    different paths. `%2F` separates components like `/`, and is not allowed in service and instance names,
    which have at most 255 bytes.

    **Query parameters** that are unknown or repeated are rejected, and the error suggests the closest valid name. A
    flag is written `?raw`, `?raw=`, `?raw=true` or `?raw=false`. A plus sign is not decoded as a space. Durations need a unit:
    `250ms`, `2s`, `1m30s`. The tree parameter `kind` is reserved, and rejected as `unsupported`.

    **Containers and TTL nodes** are removed by the cluster, but never while they have children. A node written with
    `ttl=30s` goes once it has had no children and no write for that long. A node written with `container` goes with
    its last child, in the next revision; with `container&ttl=10s`, that much later. A container that never had a child
    stays. A write without `ttl`, `container` or `lease` keeps the node's kind and restarts a TTL, and `lease=none`
    makes it persistent.

    **JSON** must conform strictly to RFC 8259: UTF-8, at most 64 levels deep, no unknown or duplicate fields, and
    integers below 2^53. JSON responses end with a newline.

    **Conditions** use HTTP conditional headers. A node's `ETag` is its revision in quotation marks. On writes,
    `If-Match: "17", "18"` requires the node to be at one of these revisions (at most 64), `If-Match: *` requires it to
    exist, and `If-None-Match: *` requires it to be absent. Weak tags and listing tags never match on a write, and a
    write to anything but a node refuses both headers. On reads,
    `If-None-Match: "17"` returns 304 while the node has that tag. If a child was created or deleted after the node's
    last write, the tag of the JSON form also has the child revision, as in `"17-c20"`. `If-Match` accepts both forms
    and compares only the node's revision.

    **Retries.** A write with an `Idempotency-Key` (1 to 128 visible ASCII characters of your choice) takes effect once,
    however often it is sent and whichever member receives it. A retry returns the original outcome and
    `Idempotency-Replayed: true`. Client libraries send `Concord-Client: <32 hexadecimal digits>; seq=n; done=m`
    instead. `POST /v1/locks/{path}` takes neither header, because it is safe to repeat.

    **Rules.** docs/reference/specification.md has the rules of leases, locks, guards and services. A request that needs
    a newer release than some member runs fails with `conflict` and `retryable: true`; see docs/reference/upgrading.md.

    **Clusters.** Every response of a member that belongs to a cluster has `Concord-Cluster` with the cluster's id. Lease
    ids, fencing tokens, revisions and offsets mean something else in a cluster that was rebuilt at the same address, so
    send that header back with every request that uses one. Another cluster refuses the request with 409 `other_cluster`.
    An id whose digits 13 to 18 are `5ecce5` is that of a cluster that has taken over from another. Of those with the same
    first 12 digits, send the highest that you have seen as `Concord-Successor` with every request. A cluster from which the
    one in either header has taken over answers with 503 `recovering`, so try another member.

    **Access control.** Once a cluster has access tokens, requests need `Authorization: Bearer TOKEN` or a client certificate,
    unless the role `anonymous` allows them. A token is `concord_ID_SECRET`, or a UUID that has come from Consul.
    docs/reference/rights.md lists the right that each request needs. A stream
    that loses its right ends with the reason `forbidden`, and can be resumed with a valid token.

    **Long polls.** A read with `wait=30s&after=R` returns once something has changed after revision R, or when the wait
    elapses. Use the response's `Concord-Revision` header as the next `after`. `timeout` counts from the end of `wait`.

    **Watches.** `GET /v1/watch` streams every node change in order. `?watch` on a lock or service streams its state
    after each change. The response is an open-ended `application/x-ndjson` stream with one JSON document per line.

    **Generated clients** send every default that a schema declares, so defaults appear only in the descriptions. Such a
    client usually decodes each response as one JSON document, so use long polls in place of streams, and leave out `raw`.

    **Console.** `/` and `/console/` serve the web console (docs/reference/console.md), which is not part of this API.

    **HTTP.** Members support HTTP/1.1 with keep-alive and pipelining, and HTTP/1.0 with one request per connection.
    Streams have `X-Accel-Buffering: no`; in HTTP/1.0 they end with the connection.
    A listing of 16 KiB or more is compressed for a request with `Accept-Encoding: gzip`, unless it hardly shrinks.
    Bodies use `Content-Length` or `chunked` encoding and are limited to 1,114,112 bytes regardless of the settings,
    or 4 MiB for a transaction or an import.
    `Host` must be an IP address, `localhost` or a name configured on the member. A request with an `Origin` other than
    the member's own or a configured one is rejected. HEAD works wherever GET does. Invalid or ambiguous request framing returns 400 and
    closes the connection. `/livez` and `/readyz` need no `Host` in HTTP/1.0, and are answered even at the connection
    limit, as are `/metrics` and keep-alives.
  license:
    name: See LICENSE
    identifier: LicenseRef-LICENSE
servers:
  - url: http://127.0.0.1:7400
    description: The default client address.
  - url: https://127.0.0.1:7400
    description: The same port with TLS. Where TLS is required, plain HTTP gets 400 except for health checks.
tags:
  - name: tree
    description: Nodes, their values and their children.
  - name: topics
    description: Messages that every subscriber receives in the same order.
  - name: watches
    description: Streams of changes to the tree.
  - name: leases
    description: Liveness of client processes. Everything that a lease owns is removed when the lease ends.
  - name: locks
    description: Locks with fencing tokens, their schedules, and guards that require those tokens on writes.
  - name: services
    description: Instances of services, each registered under a lease.
  - name: cluster
    description: Cluster-wide status and administration.
  - name: member
    description: The local status of the responding member.

  - name: access
    description: Tokens and roles. Reading them needs the right `auth:read`, and changing them `auth:admin`.
security:
  - {}
  - token: []
paths:
  /v1/kv/{path}:
    parameters:
      - $ref: "#/components/parameters/path"
    get:
      tags: [tree]
      operationId: readNode
      summary: Read a node, or list its children
      description: |
        With `children`, returns a page of the node's children, sorted bytewise by name. Adding `recursive` lists all
        descendants. All pages of a listing are read at the same revision. To get the following page, send the `next`
        cursor with the same path and options to any member. A page may have fewer nodes than `limit`; the last page is
        the one without `next`.

        Reads that would stall other requests fail with `limit_exceeded`. These are historical reads that must scan more
        than 200,000 events (for a listing, events on its directories count twice) and counts of more than 2,000,000
        nodes.

        With `wait`, the response is delayed until the node changes (with `children`, any child; with `recursive`, any
        descendant). It returns the current state, so `wait` cannot be combined with `revision`, `next` or
        `consistency=local`.
      parameters: &reading
        - name: history
          in: query
          description: |
            List the node's retained changes, newest first, even if it was deleted. `revision` is the newest one to
            include, `limit` and `next` page through them, and `values=false` omits the values. Cannot be combined with
            `raw`, `children`, `recursive` or `count`. A page never splits a revision, so it exceeds `limit` if a
            ZooKeeper multi changed the node several times.
          schema: {type: boolean}
          allowEmptyValue: true
        - name: time_ms
          in: query
          description: |
            With `history`, in place of `revision`: the revision that was current at this time, in milliseconds since
            1970. The response names it in `revision_at_time`, also for a node that never existed. The status is 410 if
            the history does not reach back that far. Times are those of the members that received the writes.
          schema: {type: integer, minimum: 0}
        - $ref: "#/components/parameters/raw"
        - $ref: "#/components/parameters/revision"
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/minRevision"
        - $ref: "#/components/parameters/children"
        - $ref: "#/components/parameters/values"
        - $ref: "#/components/parameters/recursive"
        - $ref: "#/components/parameters/count"
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/next"
        - $ref: "#/components/parameters/wait"
        - $ref: "#/components/parameters/after"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/ifNoneMatch"
      responses: &readingResponses
        "200":
          description: The node, its raw value, a page of a listing or of its history, or a count.
          headers:
            Concord-Revision: {$ref: "#/components/headers/Revision"}
            Concord-Epoch: {$ref: "#/components/headers/Epoch"}
            Concord-Cluster: {$ref: "#/components/headers/Cluster"}
            Concord-Member: {$ref: "#/components/headers/Member"}
            Concord-Leader: {$ref: "#/components/headers/Leader"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            ETag:
              description: The node's tag (see Conditions) or, for a listing of children, `c` followed by the child revision.
              schema: {type: string}
              example: '"17"'
          content:
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/Node"
                  - $ref: "#/components/schemas/Listing"
                  - $ref: "#/components/schemas/Count"
                  - $ref: "#/components/schemas/History"
              examples:
                node:
                  summary: GET /v1/kv/config/colour
                  value:
                    path: /config/colour
                    value: blue
                    kind: persistent
                    revision: 17
                    create_revision: 3
                    version: 4
                    lease: null
                    child_revision: 3
                    children_count: 0
                bytes:
                  summary: A value that is not UTF-8
                  value:
                    path: /config/key
                    value_base64: /wA=
                    kind: persistent
                    revision: 18
                    create_revision: 18
                    version: 1
                    lease: null
                    child_revision: 18
                    children_count: 0
                page:
                  summary: GET /v1/kv/config?children&limit=1
                  value:
                    path: /config
                    revision: 20
                    nodes:
                      - path: /config/colour
                        kind: persistent
                        revision: 17
                        create_revision: 3
                        version: 4
                        lease: null
                        child_revision: 3
                        children_count: 0
                    next: ARQAAAAAAAAAL2NvbG91cgN8
                count:
                  summary: GET /v1/kv/config?children&count
                  value: {path: /config, revision: 20, count: 2}
                ephemeral:
                  summary: An ephemeral node
                  value:
                    path: /workers/w1
                    value: 10.0.0.7
                    kind: ephemeral
                    revision: 1002
                    create_revision: 1002
                    version: 1
                    lease: "00000000000003e8"
                    child_revision: 1002
                    children_count: 0
            application/octet-stream:
              schema: {type: string, format: binary}
              example: blue
        "204":
          description: |
            `raw` was requested and the node has no value. As in every raw response, the node's metadata is in the
            headers `Concord-Modify-Revision`, `Concord-Create-Revision`, `Concord-Version`, `Concord-Child-Revision`,
            `Concord-Children-Count`, `Concord-Kind`, `Concord-Lease` for an ephemeral node, and `Concord-TTL-Ms` for a
            container or TTL node.
        "304": {description: The node has one of the tags in `If-None-Match`.}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "410": {$ref: "#/components/responses/Compacted"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "501": {$ref: "#/components/responses/Unsupported"}
        "503": {$ref: "#/components/responses/Unavailable"}
    head:
      tags: [tree]
      operationId: probeNode
      summary: Get the headers of a GET response without the body
      parameters: *reading
      responses:
        "200": {description: The node exists.}
        "204": {description: As for GET.}
        "304": {description: The node has one of the tags in `If-None-Match`.}
        "400": {description: As for GET.}
        "401": {description: A valid token is required.}
        "403": {description: The caller lacks the right.}
        "404": {description: There is no such node.}
        "408": {description: As for GET.}
        "409": {description: As for GET.}
        "410": {description: As for GET.}
        "429": {description: As for GET.}
        "501": {description: As for GET.}
        "503": {description: The member cannot serve the read right now.}
    put:
      tags: [tree]
      operationId: putNode
      summary: Create a node or replace its value
      description: |
        The parent must exist unless `parents` is set. An empty body is an empty value.

        With `lease`, the node is ephemeral: it is deleted when the lease ends and cannot have children. A write to an
        ephemeral node must specify its owner with `lease=ID` or `lease=none`, or it fails with `conflict`. Moving a
        node to an older lease requires revisions in `If-Match`.
      parameters:
        - $ref: "#/components/parameters/parents"
        - $ref: "#/components/parameters/directory"
        - $ref: "#/components/parameters/nodeLease"
        - $ref: "#/components/parameters/nodeTTL"
        - $ref: "#/components/parameters/container"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/ifNoneMatchAny"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/move"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody: &value
        description: The raw value.
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
            example: blue
      responses:
        "200":
          description: The value was replaced. Returns the node without its value.
          headers: &writeHeaders
            ETag:
              description: The node's revision.
              schema: {type: string}
              example: '"17"'
            Concord-Revision: {$ref: "#/components/headers/Revision"}
            Concord-Epoch: {$ref: "#/components/headers/Epoch"}
            Concord-Cluster: {$ref: "#/components/headers/Cluster"}
            Concord-Member: {$ref: "#/components/headers/Member"}
            Concord-Leader: {$ref: "#/components/headers/Leader"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            Idempotency-Replayed: {$ref: "#/components/headers/Replayed"}
          content: &written
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/Node"
                  - $ref: "#/components/schemas/OmittedNode"
              examples:
                node:
                  value:
                    path: /config/colour
                    kind: persistent
                    revision: 17
                    create_revision: 3
                    version: 4
                    lease: null
                    child_revision: 3
                    children_count: 0
                omitted:
                  summary: A retry after the original revision was compacted
                  value: {path: /config/colour, revision: 17, values_omitted: true}
        "201":
          description: The node was created. Returns the node without its value.
          headers: *writeHeaders
          content: *written
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/ForbiddenWrite"}
        "404": {$ref: "#/components/responses/ParentOrLeaseNotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "412": {$ref: "#/components/responses/FailedCondition"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "501": {$ref: "#/components/responses/Unsupported"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
    post:
      tags: [tree]
      operationId: createSequential
      summary: Create a sequential child
      description: |
        The name is the prefix, which may be empty, followed by a 20-digit sequence number. A parent's sequence numbers
        only increase. The parent must exist unless `parents` is set.
      parameters:
        - $ref: "#/components/parameters/sequential"
        - $ref: "#/components/parameters/parents"
        - $ref: "#/components/parameters/directory"
        - $ref: "#/components/parameters/nodeLease"
        - $ref: "#/components/parameters/nodeTTL"
        - $ref: "#/components/parameters/container"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/move"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody: *value
      responses: &sequentialResponses
        "201":
          description: The new node, without its value.
          headers:
            Location:
              description: The URL path of the new node.
              schema: {type: string}
              example: /v1/kv/jobs/job-00000000000000000007
            ETag:
              description: The node's revision.
              schema: {type: string}
              example: '"21"'
            Concord-Revision: {$ref: "#/components/headers/Revision"}
            Concord-Epoch: {$ref: "#/components/headers/Epoch"}
            Concord-Cluster: {$ref: "#/components/headers/Cluster"}
            Concord-Member: {$ref: "#/components/headers/Member"}
            Concord-Leader: {$ref: "#/components/headers/Leader"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            Idempotency-Replayed: {$ref: "#/components/headers/Replayed"}
          content:
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/Node"
                  - $ref: "#/components/schemas/OmittedNode"
              example:
                path: /jobs/job-00000000000000000007
                kind: persistent
                revision: 21
                create_revision: 21
                version: 1
                lease: null
                child_revision: 21
                children_count: 0
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/ForbiddenWrite"}
        "404": {$ref: "#/components/responses/ParentOrLeaseNotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "501": {$ref: "#/components/responses/Unsupported"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
    patch:
      tags: [tree]
      operationId: increment
      summary: Add to a counter
      description: |
        The node's value must be a decimal 64-bit integer. An increment that would overflow fails and changes nothing.
        An ephemeral node keeps its lease.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/move"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Increment"}
            example: {increment: 1}
      responses:
        "200":
          description: The node with its new value.
          headers: *writeHeaders
          content:
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/Node"
                  - $ref: "#/components/schemas/OmittedNode"
              example:
                path: /counters/visits
                value: "42"
                kind: persistent
                revision: 22
                create_revision: 5
                version: 43
                lease: null
                child_revision: 5
                children_count: 0
        "201":
          description: The node was created. Returns the node with its value.
          headers: *writeHeaders
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Node"}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/ForbiddenWrite"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "412": {$ref: "#/components/responses/FailedCondition"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "501": {$ref: "#/components/responses/Unsupported"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
    delete:
      tags: [tree]
      operationId: deleteNode
      summary: Delete a node
      description: |
        Deleting a node with children requires `recursive`, which deletes up to 10,000 nodes in one revision. With
        `recursive&batch`, each request deletes one batch of nodes, leaves first. If nodes remain, the response has
        `"more": true`; repeat the request, with a new `Idempotency-Key` if you use one.
      parameters:
        - $ref: "#/components/parameters/recursive"
        - $ref: "#/components/parameters/batch"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/ifMatch"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/move"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      responses:
        "200":
          description: The deleted node without its value, and the number of nodes deleted.
          headers:
            Concord-Revision: {$ref: "#/components/headers/Revision"}
            Concord-Epoch: {$ref: "#/components/headers/Epoch"}
            Concord-Cluster: {$ref: "#/components/headers/Cluster"}
            Concord-Member: {$ref: "#/components/headers/Member"}
            Concord-Leader: {$ref: "#/components/headers/Leader"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
            Idempotency-Replayed: {$ref: "#/components/headers/Replayed"}
          content:
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/Deletion"
                  - $ref: "#/components/schemas/PartialDeletion"
                  - $ref: "#/components/schemas/OmittedNode"
              examples:
                deleted:
                  value:
                    path: /config/colour
                    kind: persistent
                    revision: 17
                    create_revision: 3
                    version: 4
                    lease: null
                    child_revision: 3
                    children_count: 0
                    deleted_count: 1
                unfinished:
                  summary: DELETE /v1/kv/jobs?recursive&batch, with nodes left
                  value: {path: /jobs, revision: 30, deleted_count: 10000, more: true}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/ForbiddenWrite"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "412": {$ref: "#/components/responses/FailedCondition"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "501": {$ref: "#/components/responses/Unsupported"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/kv:
    get:
      tags: [tree]
      operationId: readRoot
      summary: Read the root, or list its children
      parameters: *reading
      responses: *readingResponses
    post:
      tags: [tree]
      operationId: createSequentialAtRoot
      summary: Create a sequential child of the root
      parameters:
        - $ref: "#/components/parameters/sequential"
        - $ref: "#/components/parameters/directory"
        - $ref: "#/components/parameters/nodeLease"
        - $ref: "#/components/parameters/nodeTTL"
        - $ref: "#/components/parameters/container"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/move"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody: *value
      responses: *sequentialResponses
  /v1/txn:
    post:
      tags: [tree]
      operationId: transact
      summary: Run several operations atomically
      description: |
        Runs `then` if all comparisons hold, and `else` otherwise, in one revision. A write sees the writes before it,
        and reads show the state after the whole transaction. If an operation fails, nothing changes and the response
        is that operation's error with its `index`. The body has at most 4 MiB and 1,000 operations in all.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/move"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Transaction"}
            example:
              if: [{path: /colour, exists: false}]
              then: [{op: put, path: /colour, value: blue}]
              else: [{op: get, path: /colour}]
      responses:
        "200":
          description: One branch ran.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TransactionResult"}
              example: {succeeded: true, revision: 72, results: [{op: put, path: /colour, created: true}]}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/ForbiddenWrite"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/LeaseExpired"}
        "412": {$ref: "#/components/responses/FailedCondition"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
  /v1/import:
    post:
      tags: [tree]
      operationId: importNodes
      summary: Write nodes with their ZooKeeper metadata
      description: |
        `concord import-zookeeper` uses this. All nodes are written in one revision, in order, so a parent must exist or
        come before its children. If a node fails, nothing changes and the response is its error with its `index`. An
        ephemeral node is never replaced. The body has at most 4 MiB. It needs the right `kv:admin` on every path.

        Only ZooKeeper clients see the metadata and the value of the root. Creating a child raises its parent's
        `next_sequence`, so send the parent again with `overwrite` after its children.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/move"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Import"}
            example:
              overwrite: true
              nodes:
                - path: /queue
                  value: null
                  acl: [{scheme: world, id: anyone, permissions: 31}]
                  created_ms: 1700000000000
                  modified_ms: 1700000000000
                  next_sequence: 17
      responses:
        "200":
          description: All nodes were written.
          content:
            application/json:
              schema:
                type: object
                required: [revision, imported_count]
                properties:
                  revision: {type: integer}
                  imported_count: {type: integer}
              example: {revision: 72, imported_count: 1}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/ForbiddenWrite"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "412": {$ref: "#/components/responses/FailedCondition"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
  /v1/undo:
    get:
      tags: [tree]
      operationId: listForUndo
      summary: List keys of any protocol as they were
      description: |
        `concord undo` uses this. It needs the right to read the keys. `acls` needs `kv:admin`, a past revision of Consul's
        keys needs `consul:admin`, and one that etcd's clients have compacted needs `cluster:admin`. The root is not listed.
        `history` needs the same as a listing at the oldest retained revision.
      parameters:
        - name: prefix
          in: query
          required: true
          description: A path, which stands for its node and all below it, or `etcd:TEXT` or `consul:TEXT`.
          schema: {type: string}
          example: /app
        - $ref: "#/components/parameters/revision"
        - name: time_ms
          in: query
          description: In place of `revision`, a time in milliseconds since 1970.
          schema: {type: integer, minimum: 0}
        - $ref: "#/components/parameters/values"
        - name: acls
          in: query
          description: Include the ZooKeeper ACLs that are not open. A node that has been deleted since has the one that it had last, unless that was open.
          schema: {type: boolean}
          allowEmptyValue: true
        - name: history
          in: query
          description: |
            Return the changes of the one key `etcd:KEY` or `consul:KEY`, newest first and with their values. It excludes
            `time_ms` and `next`; send a page's `next` as `revision` to go on.
          schema: {type: boolean}
          allowEmptyValue: true
        - $ref: "#/components/parameters/limit"
        - name: next
          in: query
          description: The cursor from the previous page. Send that page's `revision` with it to stay at one revision.
          schema: {type: string}
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: One page, in the order of the keys' bytes. It ends after about 2 MiB. With `history`, a page of changes.
          content:
            application/json:
              schema:
                oneOf:
                  - $ref: "#/components/schemas/KeyPage"
                  - $ref: "#/components/schemas/History"
              example: {revision: 71, feature_level: 7, keys: [{key: /app, create_revision: 3, revision: 3, bytes: 68, next_sequence: 2}]}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "410": {$ref: "#/components/responses/Compacted"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      tags: [tree]
      operationId: undo
      summary: Write earlier contents of keys of any protocol
      description: |
        `concord undo` uses this. All steps run in one revision, in order, and are judged by their net
        effect on quotas. If one fails, nothing changes and the response is its error with its `index`. A key that is not at
        `if_revision`, or that a lease or session owns, gives `conflict`. The body has at most 4 MiB.

        It needs the right to write each key, and for etcd's also to read it. `acl` needs `kv:admin`, unless it is the open
        one and the node is new.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/move"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [steps]
              properties:
                check: {type: boolean, description: "Checks the rights and the guards, and changes nothing."}
                steps: {type: array, minItems: 1, maxItems: 1000, items: {$ref: "#/components/schemas/UndoStep"}}
            example:
              steps:
                - {op: put, key: /restored, value: null, next_sequence: 17}
                - {op: put, key: "consul:app/mode", value: fast, flags: "7"}
      responses:
        "200":
          description: All steps have run.
          content:
            application/json:
              schema:
                type: object
                required: [revision]
                properties:
                  revision: {type: integer}
              example: {revision: 72}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/ForbiddenWrite"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
  /v1/undo/room:
    get:
      tags: [tree]
      operationId: readRoomForUndo
      summary: Show how much more may be written under a prefix
      description: "`concord undo` asks this before its first write. It needs the right to write the keys."
      parameters:
        - name: prefix
          in: query
          required: true
          description: A path, which stands for its node and all below it, or `etcd:TEXT` or `consul:TEXT`.
          schema: {type: string}
          example: /app
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: What the state has left, and then each quota around or inside the prefix.
          content:
            application/json:
              schema:
                type: object
                required: [left, steps_max]
                properties:
                  left:
                    type: array
                    items:
                      type: object
                      description: A figure is absent if it has no limit, and negative beyond it.
                      properties:
                        prefix: {type: string}
                        keys: {type: integer}
                        bytes: {type: integer}
                  steps_max: {type: integer, description: "The most steps of one `POST /v1/undo`."}
              example: {left: [{keys: 9999990, bytes: 4294960000}, {prefix: /app/, keys: 97}], steps_max: 1000}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/topics:
    get:
      tags: [topics]
      operationId: listTopics
      summary: List topics by name
      parameters:
        - name: prefix
          in: query
          description: List only this topic and those below it.
          schema: {type: string}
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/next"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: A page of topics.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TopicList"}
              example:
                revision: 72
                topics:
                  - {name: news, first_offset: 1, next_offset: 2, messages: 1, bytes: 5, retain: {messages: 10000, bytes: 16777216}}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/topics/{name}:
    parameters:
      - name: name
        in: path
        required: true
        description: A path without the leading slash, of at most 255 bytes.
        schema: {type: string, minLength: 1, maxLength: 255}
        example: news
    get:
      tags: [topics]
      operationId: readTopic
      summary: Read or follow the messages of a topic
      description: |
        Each line is a JSON document with a `type`. A `message` has `offset`, `revision`, and `value` or `value_base64`.
        `progress` has `next`, the offset at which to continue. It ends a page, with `more` if the topic goes on. With
        `follow` it opens the stream and repeats while the stream is idle, and `no_leader` and `end` are sent as in
        `GET /v1/watch`. `end` also has `next`, and its reason may be `deleted`.
        With `wait` or `follow`, the topic need not exist yet. `compacted` has the next readable `offset`.
      parameters:
        - name: from
          in: query
          description: The first offset, the oldest retained message, or the next one to be published. By default `oldest`.
          schema: {type: string, pattern: "^([1-9][0-9]*|oldest|next)$"}
        - name: follow
          in: query
          description: Stream messages without end. Cannot be combined with `wait`, `limit`, `consistency` or `min_revision`.
          schema: {type: boolean}
          allowEmptyValue: true
        - name: wait
          in: query
          description: How long to wait for a message if there is none, up to 5m.
          schema: {$ref: "#/components/schemas/Duration"}
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/progress"
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/minRevision"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: A page or a stream.
          content:
            application/x-ndjson:
              schema:
                description: One line of the response.
                type: object
                required: [type]
                properties:
                  type: {type: string}
                  offset: {type: integer}
                  next: {type: integer}
                  revision: {type: integer}
                  value: {type: string}
                  value_base64: {type: string}
              example: |
                {"type":"message","offset":1,"revision":72,"value":"hello"}
                {"type":"progress","next":2,"revision":75}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "410": {$ref: "#/components/responses/Compacted"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      tags: [topics]
      operationId: publish
      summary: Append a message, creating the topic if necessary
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: false
        content:
          application/octet-stream:
            schema: {type: string, format: binary}
            example: hello
      responses:
        "200":
          description: The message is durable on a majority.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Published"}
              example: {offset: 1, revision: 72}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
    put:
      tags: [topics]
      operationId: setRetention
      summary: Replace a topic's retention, creating the topic if necessary
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Retention"}
            example: {retain: {messages: 500, age: 1h}}
      responses:
        "200":
          description: The retention was replaced.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TopicChange"}
              example: {name: news, revision: 72}
        "201":
          description: The topic was created.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TopicChange"}
              example: {name: news, revision: 72}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
    delete:
      tags: [topics]
      operationId: deleteTopic
      summary: Delete a topic and its messages
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      responses:
        "200":
          description: The topic is gone.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TopicChange"}
              example: {name: news, revision: 72}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/watch:
    get:
      tags: [watches]
      operationId: watchNodes
      summary: Stream changes to a node, its children or its subtree
      description: |
        The response is a stream with one `WatchDocument` per line:

        - `initial`: a node as of the start of the watch. Sent only with the `initial` parameter.
        - `synced`: all `initial` documents have been sent. Changes after this revision follow.
        - `events`: the watched changes made by one revision, in order. Above 1 MiB they are split across documents,
          marked with `part` (starting at 1) and `last`. A ZooKeeper multi may change one path several times in a
          revision, and each change is an event.
        - `progress`: all changes up to this revision have been sent. Sent when the stream has been idle for the
          `progress` interval.
        - `no_leader`: replaces `progress` while this member knows of no leader. The stream stays open, but another
          member may be more up to date.
        - `end`: the stream ends and the connection closes. `revision` is the last one fully sent. If the reason is
          `stopping`, resume on another member with `after` set to this revision. If it is `compacted` (the history is
          no longer retained) or `diverged` (this cluster never had the revision, or the member's state is corrupt),
          start over with `initial`.

        Without `from`, `after` or `initial`, the stream starts with the next change. To resume an interrupted stream on
        any member, set `after` to the last revision fully received. Ignore unknown types and fields.

        A client that reads nothing for ten seconds is disconnected. Each member allows 8,000 connections to wait for
        changes; further requests fail with `overloaded`.
      parameters:
        - name: path
          in: query
          description: The node's path, including the leading slash. The node need not exist. By default `/`.
          schema: {type: string}
          example: /config
        - name: scope
          in: query
          description: Whether to watch only the node, only its direct children, or the node and all its descendants. By default `node`.
          schema: {type: string, enum: [node, children, subtree]}
        - name: from
          in: query
          description: Start with this revision. Cannot be combined with `after` or `initial`.
          schema: {type: integer, minimum: 1}
          example: 72
        - name: after
          in: query
          description: Start after this revision, the last one seen. Cannot be combined with `from` or `initial`.
          schema: {type: integer, minimum: 0}
          example: 71
        - name: initial
          in: query
          description: Send the current nodes before any changes. Cannot be combined with `from` or `after`.
          schema: {type: boolean}
          allowEmptyValue: true
        - $ref: "#/components/parameters/progress"
        - name: values
          in: query
          description: Whether nodes and events include their values. By default `true`.
          schema: {type: boolean}
          allowEmptyValue: true
        - name: timeout
          in: query
          description: How long the stream may take to begin, from 1ms to 60s. By default `5s`.
          schema: {type: string, pattern: "^([0-9]+(ms|s|m|h|d))+$"}
          example: 250ms
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The stream.
          headers:
            Concord-Revision: {$ref: "#/components/headers/Revision"}
            Concord-Epoch: {$ref: "#/components/headers/Epoch"}
            Concord-Cluster: {$ref: "#/components/headers/Cluster"}
            Concord-Member: {$ref: "#/components/headers/Member"}
            Concord-Leader: {$ref: "#/components/headers/Leader"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
          content:
            application/x-ndjson:
              schema: {$ref: "#/components/schemas/WatchDocument"}
              examples:
                initial:
                  summary: GET /v1/watch?path=/workers&scope=children&initial
                  value: |
                    {"type":"initial","node":{"path":"/workers/w1","value":"10.0.0.7","kind":"ephemeral","revision":1002,"create_revision":1002,"version":1,"lease":"00000000000003e8","child_revision":1002,"children_count":0}}
                    {"type":"synced","revision":1010}
                    {"type":"events","revision":1014,"events":[{"type":"delete","path":"/workers/w1","version":1,"create_revision":1002,"previous_revision":1002,"lease":"00000000000003e8","cause":"lease_expired"}]}
                    {"type":"progress","revision":1020}
                after:
                  summary: GET /v1/watch?path=/config&scope=subtree&after=71, until the member is stopped
                  value: |
                    {"type":"events","revision":72,"events":[{"type":"put","path":"/config/colour","value":"red","version":5,"create_revision":3,"previous_revision":17,"lease":null,"cause":"client"}]}
                    {"type":"no_leader"}
                    {"type":"progress","revision":75}
                    {"type":"end","reason":"stopping","revision":75}
                large:
                  summary: One revision in two documents, without values
                  value: |
                    {"type":"events","revision":80,"part":1,"last":false,"events":[{"type":"delete","path":"/jobs/a","version":1,"create_revision":41,"previous_revision":41,"lease":null,"cause":"client"}]}
                    {"type":"events","revision":80,"part":2,"last":true,"events":[{"type":"delete","path":"/jobs/b","version":1,"create_revision":42,"previous_revision":42,"lease":null,"cause":"client"}]}
                compacted:
                  summary: A revision that has been compacted
                  value: |
                    {"type":"end","reason":"compacted","revision":5}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      tags: [watches]
      operationId: watchMany
      summary: Open several watches on one stream
      description: |
        Like `GET /v1/watch`, but for 1 to 100 watches. Each watch has a unique `id`, which appears in its messages.
        `progress` and `no_leader` apply to all watches and have no `id`. `end` closes the watch it names, and the
        stream closes with the last watch. Messages are ordered within a watch but not across watches.
      parameters:
        - name: timeout
          in: query
          description: How long the stream may take to begin, from 1ms to 60s. By default `5s`.
          schema: {type: string, pattern: "^([0-9]+(ms|s|m|h|d))+$"}
          example: 250ms
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [watches]
              properties:
                watches:
                  type: array
                  minItems: 1
                  maxItems: 100
                  items:
                    type: object
                    additionalProperties: false
                    required: [id, path]
                    description: The fields correspond to the parameters of `GET /v1/watch`.
                    properties:
                      id: {type: string}
                      path: {type: string}
                      scope: {type: string, enum: [node, children, subtree], description: "By default `node`."}
                      from: {type: integer, minimum: 1}
                      after: {type: integer, minimum: 0}
                      initial: {type: boolean}
                      progress: {type: string, pattern: "^([0-9]+(ms|s|m|h|d))+$", description: "By default `10s`."}
                      values: {type: boolean, description: "By default `true`."}
            example: {watches: [{id: config, path: /config, scope: subtree, after: 71}, {id: me, path: /workers/w1}]}
      responses:
        "200":
          description: The stream.
          content:
            application/x-ndjson:
              schema: {$ref: "#/components/schemas/WatchDocument"}
              example: |
                {"type":"events","id":"config","revision":72,"events":[{"type":"put","path":"/config/colour","value":"red","version":5,"create_revision":3,"previous_revision":17,"lease":null,"cause":"client"}]}
                {"type":"progress","revision":75}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/leases:
    get:
      tags: [leases]
      operationId: listLeases
      summary: List live leases in the order they were granted
      parameters:
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/next"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: A page of leases.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LeaseList"}
              example:
                revision: 1010
                leases: [{lease: "00000000000003e8", ttl_ms: 10000}]
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      tags: [leases]
      operationId: grantLease
      summary: Grant a lease
      description: |
        Each acknowledged keep-alive resets the lease to its full `ttl`. Measure the TTL from just before the request
        was first sent, on a clock that keeps running while the machine is suspended.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
        - name: Concord-Process
          in: header
          description: |
            Tells operators whose lease this is. It is encoded like a form, has at most 1,024 bytes, and needs one or
            more of the four names. Leave out arguments, which may contain secrets.
          schema: {type: string}
          example: host=db1&pid=42&user=root&program=backup.sh
        - name: Concord-Lock
          in: header
          description: |
            Also takes this lock for the new lease, if it is free. It is encoded like a form, has at most 4,096 bytes,
            and has `path` and optionally `value`. If the reply has no `token`, ask for the lock under the lease.
          schema: {type: string}
          example: path=/billing
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LeaseRequest"}
            example: {ttl: 10s}
      responses:
        "201":
          description: The lease. Its id is the revision of the grant, in 16 hexadecimal digits.
          headers:
            Concord-Cluster: {$ref: "#/components/headers/Cluster"}
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Lease"}
              example: {lease: "00000000000003e8", ttl_ms: 10000, revision: 1000}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
  /v1/leases/keepalive:
    post:
      tags: [leases]
      operationId: keepLeasesAlive
      summary: Renew up to 10,000 leases at once
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeepAliveRequest"}
            example: {leases: ["00000000000003e8", "00000000000003ea"]}
      responses:
        "200":
          description: One result per lease, in request order. An expired lease does not affect the others.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/KeepAlives"}
              example:
                leases:
                  - {lease: "00000000000003e8", ttl_ms: 10000, revision: 1002}
                  - {lease: "00000000000003ea", code: lease_expired}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/leases/{id}:
    parameters:
      - $ref: "#/components/parameters/leaseID"
    get:
      tags: [leases]
      operationId: readLease
      summary: Get a lease's remaining time, nodes and locks
      description: Does not renew the lease. Lists at most 1,000 nodes and 1,000 locks, and no service instances.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The lease.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LeaseStatus"}
              example:
                lease: "00000000000003e8"
                ttl_ms: 10000
                remaining_ms: 7310
                revision: 1002
                nodes: [/workers/w1]
                locks: [/billing/run]
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/LeaseNotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/LeaseExpired"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    delete:
      tags: [leases]
      operationId: endLease
      summary: Revoke a lease and remove everything it owns
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      responses:
        "200":
          description: The lease was revoked at the returned revision.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LeaseEnd"}
              example: {lease: "00000000000003e8", revision: 1011}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/LeaseNotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/leases/{id}/keepalive:
    parameters:
      - $ref: "#/components/parameters/leaseID"
    post:
      tags: [leases]
      operationId: keepLeaseAlive
      summary: Renew a lease
      description: |
        Resets the lease to its full `ttl`. `revision` identifies the last change to anything the lease owns. If it
        increases without a write of your own, another client has changed or taken over one of the lease's resources.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The lease was renewed.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Lease"}
              example: {lease: "00000000000003e8", ttl_ms: 10000, revision: 1002}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/LeaseNotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/LeaseExpired"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/leases/{id}/evict:
    parameters:
      - $ref: "#/components/parameters/leaseID"
    post:
      tags: [leases]
      operationId: evictLease
      summary: Stop the renewals of a lease, and let it end without overlap
      description: |
        Keep-alives get `lease_expired` from now on. The lease keeps what it owns until its owner has stopped and revokes
        it, or until it expires. With a fencing token, this happens only if that grant is still current. It needs
        the same rights as a revocation.
      parameters:
        - name: ttl
          in: query
          description: |
            Ends the lease after at most this long, from 1ms to 24h. The owner is not told, so use it only once the
            work has stopped.
          schema: {type: string}
          example: 30s
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      responses:
        "200":
          description: The lease was evicted at the returned revision.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LeaseEnd"}
              example: {lease: "00000000000003e8", revision: 1011}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/LeaseNotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/LeaseExpired"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/locks:
    get:
      tags: [locks]
      operationId: listLocks
      summary: List held locks, sorted by path
      parameters:
        - name: prefix
          in: query
          description: Only the lock at this path and those below it. By default `/`.
          schema: {type: string}
          example: /billing
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/next"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: A page of locks.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LockList"}
              example:
                revision: 1010
                locks:
                  - path: /billing/run
                    revision: 1003
                    holder: {lease: "00000000000003e8", token: 1001, value: worker-1}
                    queue: ["00000000000003ea"]
                    waiting: 1
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/locks/{path}:
    parameters:
      - $ref: "#/components/parameters/lockPath"
    get:
      tags: [locks]
      operationId: readLock
      summary: Get a lock's holder and waiters
      description: |
        A free lock is returned with `"holder":null`.

        With `watch`, the response streams the lock's state, initially and after each change. Intermediate states may be
        skipped. `progress`, `no_leader` and `end` messages are sent as in `GET /v1/watch`; unlike lock documents, they
        have a `type` field. `watch` excludes `wait`, `after`, `consistency` and `min_revision`.
      parameters:
        - $ref: "#/components/parameters/wait"
        - $ref: "#/components/parameters/after"
        - $ref: "#/components/parameters/watch"
        - $ref: "#/components/parameters/progress"
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/minRevision"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The lock.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Lock"}
              example:
                path: /billing/run
                revision: 1003
                holder: {lease: "00000000000003e8", token: 1001, value: worker-1}
                queue: ["00000000000003ea"]
                waiting: 1
            application/x-ndjson:
              schema:
                description: "With `watch`, each line is a `Lock` or a `WatchDocument` control message."
                anyOf: [{$ref: "#/components/schemas/Lock"}, {$ref: "#/components/schemas/WatchDocument"}]
              example: |
                {"path":"/billing/run","revision":1003,"holder":{"lease":"00000000000003e8","token":1001,"value":"worker-1"},"queue":["00000000000003ea"],"waiting":1}
                {"type":"progress","revision":1010}
                {"path":"/billing/run","revision":1012,"holder":{"lease":"00000000000003ea","token":1012,"value":"worker-2"},"queue":[],"waiting":0}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      tags: [locks]
      operationId: acquireLock
      summary: Acquire a lock, optionally waiting for it
      description: |
        A lease has at most one claim per lock, as its holder or as a waiter. The request is therefore safe to repeat
        without `Idempotency-Key` or `Concord-Client`, and the response reflects the claim's current state. Repeating
        the request can extend a wait but never shortens it. Closing the connection neither releases the lock nor leaves
        the queue. A request that is repeated at the same member, to wait at least as long, is answered with 504.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LockRequest"}
            example: {lease: "00000000000003e8", wait: 30s, value: worker-1}
      responses:
        "200":
          description: The lease holds the lock.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LockGrant"}
              examples:
                granted:
                  value: {path: /billing/run, token: 1001, lease: "00000000000003e8", revision: 1001}
                repeated:
                  summary: An earlier request had already acquired the lock
                  value: {path: /billing/run, token: 1001, lease: "00000000000003e8", revision: 1010, repeated: true}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/LeaseNotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409":
          description: |
            `lock_held`: another lease holds the lock and the request has no `wait`. `lock_timeout`: the wait elapsed or
            was cancelled.
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
              example:
                type: urn:concord:error:lock_held
                title: Somebody else holds the lock
                status: 409
                detail: another lease has the lock; send "wait":"30s" to wait in its queue
                code: lock_held
                retryable: false
                path: /billing/run
                holder: {lease: "00000000000003e8", token: 1001, value: worker-1}
                place: 1
        "410": {$ref: "#/components/responses/LeaseExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504":
          description: |
            `timeout` with `outcome: unknown`: the lease may hold the lock or may still acquire it. Repeat the request
            or revoke the lease. A member that is shutting down returns this immediately; retry on another member.
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "507": {$ref: "#/components/responses/NoSpace"}
    delete:
      tags: [locks]
      operationId: releaseLock
      summary: Release a lock, or leave its queue
      description: The next waiter acquires the lock in the same revision.
      parameters:
        - $ref: "#/components/parameters/ownerLease"
        - name: token
          in: query
          description: Release the lock only if it was granted with this token.
          schema: {type: integer, minimum: 0}
          example: 1001
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      responses:
        "200":
          description: The lease no longer holds or waits for the lock.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PathAndRevision"}
              example: {path: /billing/run, revision: 1012}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404":
          description: "`not_found`: the lease neither holds the lock nor waits for it."
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/guards:
    get:
      tags: [locks]
      operationId: listGuards
      summary: List guards, sorted by path
      parameters:
        - name: prefix
          in: query
          description: Only the guard at this path and those below it. By default `/`.
          schema: {type: string}
          example: /billing
        - $ref: "#/components/parameters/limit"
        - $ref: "#/components/parameters/next"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: A page of guards.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/GuardList"}
              example: {revision: 1010, guards: [{path: /billing, lock: /billing/run}]}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/schedules:
    get:
      tags: [locks]
      operationId: listSchedules
      summary: List schedules with their latest run, sorted by path
      parameters:
        - name: prefix
          in: query
          description: Only the schedule at this path and those below it. By default `/`.
          schema: {type: string}
          example: /billing
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: All of them, which are at most 1,000.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/ScheduleList"}
              example:
                revision: 1010
                schedules:
                  - path: /billing/run
                    period: 1d
                    offset: 0s
                    missed: 0
                    runs:
                      - {token: 1001, period_start_ms: 1772582400000, started_ms: 1772582401000, result: succeeded, duration_ms: 64000}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/schedules/{path}:
    parameters:
      - $ref: "#/components/parameters/lockPath"
    get:
      tags: [locks]
      operationId: readSchedule
      summary: Get the latest 20 runs under a lock
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The schedule.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Schedule"}
              example:
                path: /billing/run
                period: 1d
                offset: 0s
                missed: 0
                runs:
                  - {token: 1001, period_start_ms: 1772582400000, started_ms: 1772582401000, result: succeeded, duration_ms: 64000}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404":
          description: |
            `not_found`: no run is recorded for the lock.
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      tags: [locks]
      operationId: startRun
      summary: Start the run of the current occurrence or period
      description: |
        If a run is due by the leader's clock, the lease gets the lock and a run is recorded. Only 201 is a start, and a
        lease whose run is going on gets the same answer again. After `blocked`, wait for the lock with
        `POST /v1/locks/{path}` for up to `wait_ms`, and ask again as its holder. After `early`, release the lock if you have waited
        for it, sleep for `wait_ms` but at most 20 s, and ask again. If a period has started before `period_start_ms`, begin the work only then. The path has at
        most 256 bytes.
      parameters: &scheduleWriting
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RunStartRequest"}
            example: {lease: "00000000000003e8", period: 1d}
      responses:
        "200":
          description: Nothing has started.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunStart"}
              example:
                path: /billing/run
                outcome: skipped
                time_ms: 1772582401000
                period_start_ms: 1772582400000
                period_end_ms: 1772668800000
        "201":
          description: The run has started.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RunStart"}
              example:
                path: /billing/run
                outcome: started
                token: 1001
                time_ms: 1772582401000
                period_start_ms: 1772582400000
                period_end_ms: 1772668800000
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/LeaseNotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409":
          description: |
            `conflict`: `time_ms` is too far from the leader's clock, the latest run lies in the future, the records do not
            allow `for`, or the lease holds the lock for another run.
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "410": {$ref: "#/components/responses/LeaseExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
    patch:
      tags: [locks]
      operationId: finishRun
      summary: Record the result of a run
      description: The lease must still hold the lock, and keeps it. Release the lock before you ask for another run, because a result names its run only by the token; with `cron` or `for`, this is enforced. The same result may be sent again.
      parameters: *scheduleWriting
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RunFinishRequest"}
            example: {lease: "00000000000003e8", token: 1001, succeeded: true}
      responses:
        "200":
          description: The result is recorded.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PathAndRevision"}
              example: {path: /billing/run, revision: 1002}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404":
          description: |
            `not_found`: the token has started no run, or its run has another result.
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409":
          description: |
            `stale_token`: the lease does not hold the lock with this token.
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
    delete:
      tags: [locks]
      operationId: forgetSchedule
      summary: Remove a schedule with its runs
      description: The current period can then have another run. Needs `locks:admin`.
      parameters: *scheduleWriting
      responses:
        "200":
          description: The schedule was removed.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PathAndRevision"}
              example: {path: /billing/run, revision: 1013}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404":
          description: |
            `not_found`: no run is recorded for the lock.
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409":
          description: |
            `conflict`: a run is going on.
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/guards/{path}:
    parameters:
      - $ref: "#/components/parameters/guardPath"
    get:
      tags: [locks]
      operationId: readGuard
      summary: Get the guard of a path
      description: Returns only the guard set on this exact path. Guards on its ancestors also apply to writes.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The guard.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Guard"}
              example: {path: /billing, lock: /billing/run, revision: 1010}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": &noGuard
          description: "`not_found`: the path itself has no guard."
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      tags: [locks]
      operationId: setGuard
      summary: Guard a path with a lock
      description: |
        Writes at or below the path must then carry the lock's current token in `Concord-Fencing-Token`. Setting,
        changing or removing a guard requires the tokens of all guards at, above and below the path.
      parameters: &guardWriting
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/GuardRequest"}
            example: {lock: /billing/run}
      responses:
        "200":
          description: The path is guarded.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Guard"}
              example: {path: /billing, lock: /billing/run, revision: 1004}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/ForbiddenWrite"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
    delete:
      tags: [locks]
      operationId: removeGuard
      summary: Remove the guard of a path
      parameters: *guardWriting
      responses:
        "200":
          description: The guard was removed.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PathAndRevision"}
              example: {path: /billing, revision: 1013}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/ForbiddenWrite"}
        "404": *noGuard
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/machines:
    get:
      tags: [services]
      operationId: listMachines
      summary: List the machines with agents, sorted by name
      parameters:
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: All of them, which are about 10,000 at most.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MachineList"}
              example:
                revision: 1010
                machines:
                  - {name: web1, address: 10.0.1.7, status: alive, since_ms: 1772582400000, ttl_ms: 10000, instances: 2}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/machines/{name}:
    parameters:
      - $ref: "#/components/parameters/machineName"
    put:
      tags: [services]
      operationId: attachMachine
      summary: Attach a machine, as its agent
      description: |
        Gives the machine a lease, unless it has one with the same token and TTL. While that runs, another machine of the
        name gets `conflict`. Needs `services:admin:/@machines/NAME/` and `leases:write`.
        An agent's requests are safe to repeat, and take no retry id.
      parameters:
        - name: address
          in: query
          description: Where others reach the machine; by default the caller's address.
          schema: {type: string, maxLength: 253}
          example: 10.0.1.7
        - name: ttl_ms
          in: query
          description: The TTL of its lease; by default 10,000.
          schema: {type: integer, minimum: 1000, maximum: 300000}
          example: 10000
        - name: id
          in: query
          description: Tells the machine from others of its name. Needs `boot`.
          schema: {type: string, pattern: "^[0-9a-fA-F]{16}$"}
          example: "00000000000000a1"
        - name: boot
          in: query
          description: Changes each time the machine boots. Needs `id`.
          schema: {type: string, pattern: "^[0-9a-fA-F]{16}$"}
          example: "00000000000000b1"
        - name: from
          in: query
          description: The address at which this run of the agent was attached before. Needs `id`.
          schema: {type: string, maxLength: 253}
          example: 10.0.1.7
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                metadata: {$ref: "#/components/schemas/MachineMetadata"}
            example: {metadata: {rack: "7"}}
      responses:
        "200":
          description: The machine's view, as `GET` returns it.
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
    get:
      tags: [services]
      operationId: readMachine
      summary: Read a machine's lease, secret and checks, as its agent
      description: May wait up to 100 ms for the reads of other agents. Needs `services:admin:/@machines/NAME/`.
      parameters:
        - name: neighbours
          in: query
          description: Returns the other machines that the agent watches, in place of the view. Needs `services:admin:/@machines/`.
          schema: {type: boolean}
          example: true
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The machine's view, in the binary layout of `docs/formats.md`.
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    post:
      tags: [services]
      operationId: reportOfMachine
      summary: Report the results of a machine's checks, as its agent
      description: |
        An entry has `check` and `status`, or else `checked`, which lists an instance again after its machine was away.
        Both name an instance by `service` and `id`, and entries about other machines are ignored. Needs
        `services:admin:/@machines/NAME/`.

        From feature level 7, the body can instead be one entry with `agent`, or a witness's word: up to 16 entries with
        `unreached` and `since`, which need `services:admin:/@machines/`.
      parameters:
        - name: lease
          in: query
          description: The machine's lease; any other gets `conflict`. `checked` and `agent` need it.
          schema: {type: string, pattern: "^[0-9a-fA-F]{16}$"}
          example: "00000000000003e8"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: array
              maxItems: 100
              items:
                type: object
                properties:
                  service: {type: string}
                  id: {type: string}
                  check: {type: string}
                  status: {type: string, enum: [passing, warning, failing, unreachable]}
                  reason: {type: string}
                  checked: {type: boolean}
                  agent: {$ref: "#/components/schemas/AgentCondition"}
                  unreached: {type: string, description: The name of a silent machine.}
                  since: {type: integer, description: When its silence began on the cluster clock.}
                  retracted: {type: boolean, description: The witness reaches that machine again.}
            example: [{service: web, id: web1, check: up, status: passing}]
      responses:
        "200":
          description: The results are stored.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MachineChange"}
              example: {name: web1, revision: 1011}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
    delete:
      tags: [services]
      operationId: departMachine
      summary: Say that an agent stops or its machine leaves, as that agent
      description: Needs `services:admin:/@machines/NAME/`.
      parameters:
        - name: as
          in: query
          required: true
          description: With `left`, the instances are unlisted at once.
          schema: {type: string, enum: [stopped, left]}
          example: stopped
        - name: lease
          in: query
          required: true
          description: The machine's lease; any other gets `conflict`.
          schema: {type: string, pattern: "^[0-9a-fA-F]{16}$"}
          example: "00000000000003e8"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The machine no longer counts towards panic.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MachineChange"}
              example: {name: web1, revision: 1011}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/machines/{name}/leave:
    parameters:
      - $ref: "#/components/parameters/machineName"
    post:
      tags: [services]
      operationId: leaveMachine
      summary: Say that a machine is gone
      description: |
        Unlists its instances at once, even in panic. Its sessions end when its lease runs out. If its agent still runs,
        the machine joins again. Needs `services:admin:/@machines/NAME/`.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/fencingToken"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      responses:
        "200":
          description: The machine has left.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MachineChange"}
              example: {name: web1, revision: 1011}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/LeaseExpired"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/services:
    get:
      tags: [services]
      operationId: listServices
      summary: List services that have instances
      parameters:
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - name: format
          in: query
          description: |
            `prometheus` returns the Prometheus HTTP service discovery format, with one target group per instance.
            `traefik` returns the Traefik HTTP provider format, or `{}` if there are no services. Both have only listed
            instances. If several metadata keys map to one Prometheus label (`a-b`, `a_b`), the last in byte order wins.
          schema: {type: string, enum: [prometheus, traefik]}
      responses:
        "200":
          description: The services sorted by name, each with its number of listed instances.
          content:
            application/json:
              schema:
                anyOf:
                  - {$ref: "#/components/schemas/ServiceList"}
                  - {$ref: "#/components/schemas/PrometheusTargets"}
                  - {$ref: "#/components/schemas/TraefikServices"}
              example: {revision: 1010, services: [{name: web, instances: 2}]}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "501": {$ref: "#/components/responses/Unsupported"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/services/{name}:
    parameters:
      - $ref: "#/components/parameters/serviceName"
    get:
      tags: [services]
      operationId: readService
      summary: List a service's instances, sorted by id
      description: |
        A service without instances returns an empty list. A member that cannot confirm that its list is current returns
        an error, never an empty list. An instance is listed unless it drains or one of its checks is `failing` or
        `unreachable`. A service in panic also lists instances that recently became `unreachable`, unless the leader has
        confirmed that they are gone.

        With `watch`, the response streams the list, initially and after each change to an instance. Intermediate states
        may be skipped. `progress`, `no_leader` and `end` messages are sent as in `GET /v1/watch`; unlike lists, they
        have a `type` field. `watch` excludes `wait`, `after`, `consistency` and `min_revision`.
      parameters:
        - name: tag
          in: query
          description: Only instances with this tag.
          schema: {type: string}
        - name: zone
          in: query
          description: Only instances in this zone.
          schema: {type: string}
        - name: draining
          in: query
          description: List the draining instances whose checks are good, instead of the active ones.
          schema: {type: boolean}
          allowEmptyValue: true
        - name: all
          in: query
          description: Add the instances that are not listed. Each instance then has `listed`.
          schema: {type: boolean}
          allowEmptyValue: true
        - name: changes
          in: query
          description: |
            Return the latest changes to the instances, newest first, as far as the history reaches. It excludes `tag`,
            `zone`, `draining`, `all` and `watch`.
          schema: {type: boolean}
          allowEmptyValue: true
        - name: limit
          in: query
          description: With `changes`, the most changes to return. By default 100.
          schema: {type: integer, minimum: 1, maximum: 1000}
        - name: If-None-Match
          in: header
          description: The `ETag` of the client's cached list. The response is 304 if the instances are unchanged.
          schema: {type: string}
        - $ref: "#/components/parameters/wait"
        - $ref: "#/components/parameters/after"
        - $ref: "#/components/parameters/watch"
        - $ref: "#/components/parameters/progress"
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/minRevision"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The instances.
          headers:
            ETag:
              description: Changes whenever the listed instances change.
              schema: {type: string}
          content:
            application/json:
              schema:
                anyOf: [{$ref: "#/components/schemas/Service"}, {$ref: "#/components/schemas/ServiceChanges"}]
              example:
                service: web
                revision: 1010
                instances:
                  - id: web-1
                    address: 10.0.0.7
                    port: 8080
                    tags: [v2]
                    zone: a
                    weight: 1
                    metadata: {}
                    draining: false
                    lease: "00000000000003e8"
                    revision: 1005
            application/x-ndjson:
              schema:
                description: "With `watch`, each line is a `Service` or a `WatchDocument` control message."
                anyOf: [{$ref: "#/components/schemas/Service"}, {$ref: "#/components/schemas/WatchDocument"}]
              example: |
                {"service":"web","revision":1010,"instances":[{"id":"web-1","address":"10.0.0.7","port":8080,"tags":["v2"],"zone":"a","weight":1,"metadata":{},"draining":false,"lease":"00000000000003e8","revision":1005}]}
                {"type":"progress","revision":1013}
                {"service":"web","revision":1014,"instances":[]}
        "304": {description: The list still matches the tag in `If-None-Match`.}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/services/{name}/{instance}:
    parameters:
      - $ref: "#/components/parameters/serviceName"
      - $ref: "#/components/parameters/instanceID"
    put:
      tags: [services]
      operationId: registerInstance
      summary: Register an instance or replace its registration
      description: |
        The instance stays registered until its lease ends. It can move to a newer lease but never to an older one.
        Re-registering under the same lease preserves the draining state, which the response reports in `draining`.

        With the lease `none`, the instance stays until it is deleted. A leased and a permanent instance cannot replace
        each other (409). Unchanged checks keep their status, and if nothing
        differs, such a registration takes no revision. A check of an IP address outside `--probe-allow` gets 400.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Registration"}
            example: {lease: "00000000000003e8", address: 10.0.0.7, port: 8080, tags: [v2], zone: a}
      responses:
        "200":
          description: The registration was replaced.
          content: &registered
            application/json:
              schema: {$ref: "#/components/schemas/Instance"}
              example:
                id: web-1
                address: 10.0.0.7
                port: 8080
                tags: [v2]
                zone: a
                weight: 1
                metadata: {}
                draining: false
                lease: "00000000000003e8"
                revision: 1005
        "201":
          description: The instance is registered.
          content: *registered
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/LeaseNotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
    delete:
      tags: [services]
      operationId: deregisterInstance
      summary: Remove an instance
      description: Requires the instance's current lease, so that a replaced process cannot remove its successor.
      parameters:
        - $ref: "#/components/parameters/instanceLease"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      responses:
        "200":
          description: The instance was removed.
          content: &changedInstance
            application/json:
              schema: {$ref: "#/components/schemas/InstanceChange"}
              example: {service: web, id: web-1, revision: 1014}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": &noInstance
          description: "`not_found`: there is no such instance."
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/services/{name}/{instance}/drain:
    parameters:
      - $ref: "#/components/parameters/serviceName"
      - $ref: "#/components/parameters/instanceID"
    put:
      tags: [services]
      operationId: drainInstance
      summary: Start or stop draining an instance
      description: A draining instance stays registered but is not listed. Requires the instance's current lease.
      parameters:
        - $ref: "#/components/parameters/instanceLease"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/Draining"}
            example: {draining: true}
      responses:
        "200":
          description: The draining state was updated.
          content: *changedInstance
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": *noInstance
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
        "507": {$ref: "#/components/responses/NoSpace"}
  /v1/services/{name}/{instance}/checks/{check}:
    parameters:
      - $ref: "#/components/parameters/serviceName"
      - $ref: "#/components/parameters/instanceID"
      - name: check
        in: path
        required: true
        schema: {type: string}
        example: backup
    put:
      tags: [services]
      operationId: reportCheck
      summary: Report the status of a check
      description: |
        Each report restarts the check's `ttl`. One that repeats the status writes nothing, and its reason is dropped.
        A check that the members probe takes no reports (409).
      parameters:
        - name: lease
          in: query
          description: If sent, this lease must own the instance.
          schema: {type: string, pattern: "^[0-9a-fA-F]{16}$"}
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/CheckReport"}
            example: {status: failing, reason: the disk is full}
      responses:
        "200":
          description: The check has this status.
          content: *changedInstance
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404":
          description: "`not_found`: there is no such instance or check."
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/auth/whoami:
    get:
      tags: [access]
      operationId: readIdentity
      summary: Show the caller's identity and rights
      description: Needs no right. With `enabled` false, access control is off and tokens are ignored.
      parameters:
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The current state.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Identity"}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/auth/init:
    post:
      tags: [access]
      operationId: initializeAccess
      summary: Turn access control on and create an admin token
      description: Served only on a member's admin socket. On the client port, it gets 403.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AccessInitRequest"}
            example: {keep_anonymous: true}
      responses: &accessChange201
        "201":
          description: The change is in force.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AccessChange"}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/auth/roles:
    get:
      tags: [access]
      operationId: listRoles
      summary: List the roles, 100 at a time
      parameters:
        - $ref: "#/components/parameters/accessNext"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The current state.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/RoleList"}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/auth/roles/{name}:
    parameters:
      - {name: name, in: path, required: true, schema: {$ref: "#/components/schemas/AccessName"}, example: billing}
    get:
      tags: [access]
      operationId: readRole
      summary: Read a role
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The current state.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Role"}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      tags: [access]
      operationId: setRole
      summary: Create a role or replace its rights
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RoleRequest"}
            example: {rights: [{scope: kv, level: write, prefix: /billing/}, {scope: leases, level: write}]}
      responses: &accessChange200
        "200":
          description: The change is in force.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AccessChange"}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
    delete:
      tags: [access]
      operationId: deleteRole
      summary: Delete a role that no token or login rule has
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      responses: *accessChange200
  /v1/auth/login-rules:
    get:
      tags: [access]
      operationId: listLoginRules
      summary: List the rules by which workloads log in
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The current state.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LoginRuleList"}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/auth/login-rules/{name}:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string, pattern: "^[A-Za-z0-9][A-Za-z0-9._-]{0,23}$"}, example: billing}
    put:
      tags: [access]
      operationId: setLoginRule
      summary: Create or replace a login rule
      description: Another issuer, audience or claim ends the rule's logins. New roles apply to them at once.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LoginRuleRequest"}
            example:
              issuer: https://issuer.example
              audience: concord
              claims: {sub: "system:serviceaccount:shop:billing"}
              roles: [billing]
              keys_url: https://issuer.example/keys
      responses: *accessChange200
    delete:
      tags: [access]
      operationId: deleteLoginRule
      summary: Delete a login rule, and end its logins
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      responses: *accessChange200
  /v1/auth/tokens:
    get:
      tags: [access]
      operationId: listTokens
      summary: List the tokens, 100 at a time
      parameters:
        - $ref: "#/components/parameters/accessNext"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The current state.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TokenList"}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/auth/tokens/{id}:
    parameters:
      - {name: id, in: path, required: true, schema: {$ref: "#/components/schemas/AccessName"}, example: billing}
    get:
      tags: [access]
      operationId: readToken
      summary: Read a token's properties
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The current state.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Token"}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      tags: [access]
      operationId: createToken
      summary: Create a token
      description: An id that exists gets 409, and an unknown role 404.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TokenRequest"}
            example: {roles: [billing], ttl: 720h}
      responses: *accessChange201
    patch:
      tags: [access]
      operationId: updateToken
      summary: Change a token's roles, expiry or rate
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TokenUpdate"}
            example: {ttl: never}
      responses: *accessChange200
    delete:
      tags: [access]
      operationId: revokeToken
      summary: Revoke a token
      description: The last token with the role `admin` and no expiry gets 409.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      responses: *accessChange200
  /v1/auth/tokens/{id}/rotate:
    parameters:
      - {name: id, in: path, required: true, schema: {$ref: "#/components/schemas/AccessName"}, example: billing}
    post:
      tags: [access]
      operationId: rotateToken
      summary: Give a token a new secret
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: false
        content:
          application/json:
            schema: {$ref: "#/components/schemas/RotationRequest"}
            example: {overlap: 1h}
      responses: *accessChange200
  /v1/cluster:
    get:
      tags: [cluster]
      operationId: readCluster
      summary: List the members and their replication status
      description: Linearizable, like every read. Fields known only to the leader may be absent on other members.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The members.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Cluster"}
              example:
                cluster_id: 5b0c1f8e7d6a49b2a3c4d5e6f7081920
                leader: 0f1e2d3c4b5a69788796a5b4c3d2e1f0
                feature_level: 7
                members:
                  - id: 0f1e2d3c4b5a69788796a5b4c3d2e1f0
                    name: one
                    role: voter
                    leader: true
                    peer_address: 127.0.0.1:7401
                    client_url: http://127.0.0.1:7400
                    build: 0.6.0
                    feature_level: 7
                    match_index: 91
                    lag: 0
                    silent_ms: 0
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/cluster/leader:
    post:
      tags: [cluster]
      operationId: moveLeadership
      summary: Transfer leadership
      description: |
        The leader pauses new writes, replicates its log to the target and hands over leadership. Writes wait during the
        transfer, and reads continue. If the target does not take over in time, the old leader stays
        in place. Nothing happens if the target is already the leader. The response is sent once the responding member
        sees the new leader.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      requestBody:
        required: false
        description: If the body or `to` is omitted, the leader chooses by priority and distance.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LeaderWish"}
            example: {to: b}
      responses:
        "200":
          description: The new leader.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Leader"}
              example:
                leader: {id: 0f1e2d3c4b5a69788796a5b4c3d2e1f0, name: b, client_url: "http://127.0.0.1:7410"}
                epoch: 12
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404":
          description: "`not_found`: no member has this id or name."
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "408":
          description: "`timeout`: the target did not take over or has been unresponsive. The leader is unchanged."
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "409":
          description: |
            `conflict`: a transfer to another member is in progress, the target is not a voter, or its name is
            ambiguous.
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504":
          description: "`timeout` with `outcome: unknown`: the request timed out during the transfer."
          content:
            application/problem+json:
              schema: {$ref: "#/components/schemas/Problem"}
  /v1/cluster/change:
    post:
      tags: [cluster]
      operationId: changeMembers
      summary: Start a membership change
      description: |-
        New members first receive the log as learners. Once all have caught up, a single joint configuration applies the
        whole change. The change has finished when `GET /v1/cluster` no longer reports its number. Only one change can
        run at a time.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MemberChange"}
            example:
              add: [{id: 2f1e0d3c4b5a69788796a5b4c3d2e1f0, name: four, peer: "10.0.0.4:7401"}]
              remove: [0f1e2d3c4b5a69788796a5b4c3d2e1f0]
      responses:
        "200":
          description: The change has started.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemberChangeNumber"}
              example: {change: 7}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
    delete:
      tags: [cluster]
      operationId: cancelMemberChange
      summary: Cancel the membership change in progress
      description: A change can be cancelled until its joint configuration is in the log. After that it must finish.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      responses:
        "200":
          description: The change is cancelled, and its learners will be removed.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MemberChangeNumber"}
              example: {change: 7}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/cluster/settings:
    get:
      tags: [cluster]
      operationId: readSettings
      summary: Get the cluster settings
      parameters:
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: All settings and the feature level.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Settings"}
              example: {feature_level: 7, settings: {value_bytes_max: 1048576, path_bytes_max: 4096}}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      tags: [cluster]
      operationId: changeSettings
      summary: Change cluster settings
      description: Changes the given settings atomically. They are replicated and take effect at the same revision on every member.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/SettingsChange"}
            example: {settings: {value_bytes_max: 65536}}
      responses:
        "200":
          description: The settings that were changed.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/SettingsChange"}
              example: {settings: {value_bytes_max: 65536}}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/usage:
    get:
      tags: [cluster]
      operationId: readUsage
      summary: Show bytes, keys and history by prefix
      description: >-
        With `prefix`, this shows the largest parts one level below it, and needs the right to read those keys. Without, it
        shows each key space and table, and needs `cluster:read`.
      parameters:
        - name: prefix
          in: query
          required: false
          description: A path such as `/app/`, or `etcd:TEXT`, `consul:TEXT` or `services:/NAME/`.
          schema: {type: string, maxLength: 521}
          example: /app/
        - name: limit
          in: query
          description: The most rows below a prefix. By default 100.
          schema: {type: integer, minimum: 1, maximum: 1000}
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The total, and its largest parts.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Usage"}
              example: {name: /app/, keys: 3, bytes: 310, history_bytes: 510, rows: [{name: /app/db/, is_prefix: true, keys: 2, bytes: 242, history_bytes: 346}]}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/quotas:
    get:
      tags: [cluster]
      operationId: listQuotas
      summary: List the quotas and their use
      parameters:
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: All quotas.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/QuotaList"}
              example: {quotas: [{prefix: /app/, limits: {bytes: 1048576}, used: {bytes: 310, keys: 3}}]}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      tags: [cluster]
      operationId: setQuota
      summary: Replace the quota of a prefix
      description: A write that would exceed it gets 507 `no_space`. Needs `cluster:admin`.
      parameters:
        - name: prefix
          in: query
          required: true
          description: A path such as `/app/`, or `etcd:TEXT`, `consul:TEXT` or `services:/NAME/`.
          schema: {type: string, maxLength: 521}
          example: /app/
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/QuotaLimits"}
            example: {bytes: 1048576}
      responses:
        "200":
          description: The new quota.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Quota"}
              example: {prefix: /app/, limits: {bytes: 1048576}}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
    delete:
      tags: [cluster]
      operationId: removeQuota
      summary: Remove the quota of a prefix
      parameters:
        - name: prefix
          in: query
          required: true
          description: A path such as `/app/`, or `etcd:TEXT`, `consul:TEXT` or `services:/NAME/`.
          schema: {type: string, maxLength: 521}
          example: /app/
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      responses:
        "200":
          description: The prefix, now without limits.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Quota"}
              example: {prefix: /app/, limits: {}}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "404": {$ref: "#/components/responses/NotFound"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/doctor:
    get:
      tags: [member]
      operationId: diagnose
      summary: List what is wrong with the cluster or soon will be
      description: This is the member's own view, and needs no quorum.
      responses:
        "200":
          description: The findings, the worst first.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Findings"}
              example: {member: a, findings: [{id: disk_slow, severity: warning, subject: b, text: The disk of b takes 80 ms to store a write., advice: Give it a faster disk.}]}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Overloaded"}
  /v1/activity:
    get:
      tags: [member]
      operationId: readActivity
      summary: List this member's busiest callers and prefixes
      description: >-
        This covers the last five to ten seconds. Prefixes that the caller may not read, and other callers unless it has
        `auth:read`, are counted as `(others)`.
      responses:
        "200":
          description: Up to 20 of each, the busiest first.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Activity"}
              example: {callers: [{name: token billing, requests_per_second: 12.5}], prefixes: [{name: /billing/, requests_per_second: 12.5}]}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Overloaded"}
  /v1/snapshot:
    get:
      tags: [cluster]
      operationId: readSnapshot
      summary: Download a backup of the whole state
      description: |
        The body is a snapshot file (see docs/formats.md), sent with chunked encoding. It contains every write
        acknowledged before the request arrived. The download is complete once the final chunk arrives. The file has a
        checksum in every part and a trailer, so truncation can also be detected offline.

        With `consistency=local`, the snapshot is the member's own applied state. A member that has had no leader for
        three election timeouts includes everything in its log, even writes that may never have been acknowledged.

        A member sends at most two snapshots at a time; a third request fails with `overloaded`. A client that reads
        nothing for ten seconds, or averages less than 256 KiB/s, is disconnected. In HTTP/1.0, the body ends with the
        connection, which is reset if the snapshot is incomplete.
      parameters:
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/minRevision"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: The file.
          headers:
            Concord-Revision: {$ref: "#/components/headers/Revision"}
            Concord-Epoch: {$ref: "#/components/headers/Epoch"}
            Concord-Cluster: {$ref: "#/components/headers/Cluster"}
            Concord-Index:
              description: The last log index included in the snapshot.
              schema: {type: integer}
              example: 91
            Content-Disposition:
              description: A suggested file name.
              schema: {type: string}
              example: attachment; filename="concord-70.snapshot"
            Concord-Member: {$ref: "#/components/headers/Member"}
            Concord-Leader: {$ref: "#/components/headers/Leader"}
            Cache-Control: {$ref: "#/components/headers/CacheControl"}
          content:
            application/octet-stream:
              schema: {type: string, format: binary}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
  /v1/cluster/backup:
    put:
      tags: [cluster]
      operationId: reportBackup
      summary: Report how a backup job has ended
      description: |
        The doctor warns while the latest report is a failure, and when the next is late by a quarter of its period.
        Needs `backups:read`, and feature level 7.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/BackupReport"}
            example: {every: 24h}
      responses:
        "200":
          description: The report.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/BackupReport"}
              example: {every: 24h}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/moves:
    get:
      tags: [cluster]
      operationId: listMoves
      summary: List the moves of keys from and to etcd, ZooKeeper and Consul
      description: Needs `cluster:read`.
      parameters:
        - $ref: "#/components/parameters/consistency"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
      responses:
        "200":
          description: All moves, in the order of their ids.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/MoveList"}
              example: {moves: [{id: 5e1f, run: "700000001", direction: in, stage: copying, prefixes: [/kafka/], spared: [], peers: ["zk1:2181"], position: 0, note: "", reported_ms: 1767225600000}]}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/OtherCluster"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
    put:
      tags: [cluster]
      operationId: changeMove
      summary: Begin a move, report on it, take it over or end it
      description: |
        The import and export commands and `concord moves end` use this. An inward move holds its keys until it is
        `finished`, and an outward one once it is past `copying`. A write to such a key gets 403 `guarded`, unless it has
        the move's latest `run` in `Concord-Move`.

        A new move needs a run whose lower half is 1. A later report needs a higher run with the same upper half, or the
        latest run in `replaces`; one that repeats the latest run changes nothing. Other runs get 409, and so does a move
        of keys that another one holds. Of 16 moves, the oldest that holds no keys makes room for a new one.
        Needs `cluster:admin`, and feature level 7.
      parameters:
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/cluster"
        - $ref: "#/components/parameters/successor"
        - $ref: "#/components/parameters/idempotencyKey"
        - $ref: "#/components/parameters/client"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/MoveRequest"}
            example: {id: 5e1f, run: "700000001", direction: in, stage: copying, prefixes: [/kafka/], peers: ["zk1:2181"]}
      responses:
        "200":
          description: The move as it was sent.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Move"}
              example: {id: 5e1f, run: "700000001", direction: in, stage: copying, prefixes: [/kafka/], spared: [], peers: ["zk1:2181"], position: 0, note: ""}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "408": {$ref: "#/components/responses/Timeout"}
        "409": {$ref: "#/components/responses/Conflict"}
        "410": {$ref: "#/components/responses/ClientExpired"}
        "413": {$ref: "#/components/responses/TooLarge"}
        "422": {$ref: "#/components/responses/IdempotencyConflict"}
        "429": {$ref: "#/components/responses/Overloaded"}
        "503": {$ref: "#/components/responses/Unavailable"}
        "504": {$ref: "#/components/responses/OutcomeUnknown"}
  /v1/status:
    get:
      tags: [member]
      operationId: readStatus
      summary: Get this member's local status
      responses:
        "200":
          description: The member's status.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Status"}
              example:
                agreement: agreed
                applied_index: 91
                boot: 3
                build: 0.6.0
                cluster_clock_ms: 81234
                cluster_id: 5b0c1f8e7d6a49b2a3c4d5e6f7081920
                commit_index: 91
                compared_index: 91
                consistency: local
                epoch: 4
                last_index: 91
                leader: 0f1e2d3c4b5a69788796a5b4c3d2e1f0
                leader_url: http://127.0.0.1:7400
                member: 0f1e2d3c4b5a69788796a5b4c3d2e1f0
                name: one
                nodes_count: 6
                ready: true
                revision: 70
                role: leader
                state_bytes: 1480
                state_bytes_max: 4294967296
                state_hash: 9d5ed678fe57bcca610140957afab571
                state_nodes_max: 10000000
                term: 4
                version: 0.6.0
                waiting_requests: 0
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Overloaded"}
  /v1/version:
    get:
      tags: [member]
      operationId: readVersion
      summary: Get this member's version
      responses:
        "200":
          description: |
            The version, build, supported API versions, highest supported feature level, and the cluster's feature level
            in this member's applied state.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Version"}
              example: {version: 0.6.0, build: 0.6.0, api: [v1], feature_level: 7, cluster_feature_level: 7}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Overloaded"}
  /metrics:
    get:
      tags: [member]
      operationId: readMetrics
      summary: Read this member's metrics
      responses:
        "200":
          description: The metrics in the Prometheus text format, version 0.0.4.
          content:
            text/plain:
              schema: {type: string}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "401": {$ref: "#/components/responses/Unauthenticated"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "429": {$ref: "#/components/responses/Overloaded"}
  /livez:
    get:
      tags: [member]
      operationId: checkLive
      summary: Check whether the process is running
      responses:
        "200":
          description: The process is running.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Health"}
              example: {status: alive}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "403": {$ref: "#/components/responses/Forbidden"}
  /readyz:
    get:
      tags: [member]
      operationId: checkReady
      summary: Check whether this member can serve requests
      responses:
        "200":
          description: The member is ready.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Health"}
              example: {status: ready}
        "400": {$ref: "#/components/responses/InvalidRequest"}
        "403": {$ref: "#/components/responses/Forbidden"}
        "503": {$ref: "#/components/responses/Unavailable"}

components:
  securitySchemes:
    token: {type: http, scheme: bearer}
  parameters:
    accessNext:
      name: next
      in: query
      description: The `next` of the previous page.
      schema: {type: string}
    path:
      name: path
      in: path
      required: true
      description: The node's path without the leading slash. Its slashes may be encoded as `%2F`.
      schema: {type: string, minLength: 1}
      example: config/colour
    raw:
      name: raw
      in: query
      description: Return the raw value as the body and the node's metadata in headers.
      schema: {type: boolean}
      allowEmptyValue: true
    revision:
      name: revision
      in: query
      description: Read at this revision. Fails with `compacted` if it is no longer retained.
      schema: {type: integer, minimum: 1}
    consistency:
      name: consistency
      in: query
      description: "`local` reads this member's own state, which may be stale. By default `linearizable`."
      schema: {type: string, enum: [linearizable, local]}
    minRevision:
      name: min_revision
      in: query
      description: Wait until the member's state has reached this revision.
      schema: {type: integer, minimum: 0}
    children:
      name: children
      in: query
      description: List the children instead of reading the node.
      schema: {type: boolean}
      allowEmptyValue: true
    values:
      name: values
      in: query
      description: Include the values.
      schema: {type: boolean}
      allowEmptyValue: true
    recursive:
      name: recursive
      in: query
      description: Include all descendants.
      schema: {type: boolean}
      allowEmptyValue: true
    count:
      name: count
      in: query
      description: Return only the number of nodes.
      schema: {type: boolean}
      allowEmptyValue: true
    limit:
      name: limit
      in: query
      description: The maximum number of entries per page. By default 1000.
      schema: {type: integer, minimum: 1, maximum: 1000}
    next:
      name: next
      in: query
      description: The cursor from the previous page. It includes the revision, so omit `revision`.
      schema: {type: string}
    parents:
      name: parents
      in: query
      description: Create missing parents, as nodes without a value.
      schema: {type: boolean}
      allowEmptyValue: true
    directory:
      name: directory
      in: query
      description: The node has no value; send no body.
      schema: {type: boolean}
      allowEmptyValue: true
    sequential:
      name: sequential
      in: query
      required: true
      description: The name prefix, which may be empty.
      schema: {type: string, maxLength: 235}
      example: job-
      allowEmptyValue: true
    batch:
      name: batch
      in: query
      description: The maximum number of nodes to delete in this revision; 10,000 if no number is given.
      schema: {type: integer, minimum: 1, maximum: 10000}
      allowEmptyValue: true
    timeout:
      name: timeout
      in: query
      description: How long the request may take, from 1ms to 60s. By default `5s`.
      schema: {type: string, pattern: "^([0-9]+(ms|s|m|h|d))+$"}
      example: 250ms
    leaseID:
      name: id
      in: path
      required: true
      description: The lease id returned by the grant.
      schema: {type: string, pattern: "^[0-9a-fA-F]{16}$"}
      example: "00000000000003e8"
    machineName:
      name: name
      in: path
      required: true
      description: The machine's name.
      schema: {type: string, pattern: "^[A-Za-z0-9_-][A-Za-z0-9._-]{0,252}$"}
      example: web1
    lockPath:
      name: path
      in: path
      required: true
      description: |
        The lock's path without the leading slash. Locks have their own namespace, so a lock and a node with the same
        path are unrelated.
      schema: {type: string, minLength: 1}
      example: billing/run
    guardPath:
      name: path
      in: path
      required: true
      description: The guarded path without the leading slash. The node need not exist.
      schema: {type: string, minLength: 1}
      example: billing
    serviceName:
      name: name
      in: path
      required: true
      description: The service name, which must be a valid path component.
      schema: {type: string, minLength: 1}
      example: web
    instanceID:
      name: instance
      in: path
      required: true
      description: The instance id within the service, which must be a valid path component.
      schema: {type: string, minLength: 1}
      example: web-1
    nodeLease:
      name: lease
      in: query
      description: The lease that owns the node, or `none` for a persistent node.
      schema: {type: string, pattern: "^([0-9a-fA-F]{16}|none)$"}
      example: "00000000000003e8"
    nodeTTL:
      name: ttl
      in: query
      description: |
        Makes the node a TTL node, with a time from 1 ms to 2^40 - 1 ms. With `container`, the delay of its removal,
        which may be 0. Excludes `lease`.
      schema: {type: string, pattern: "^([0-9]+(ms|s|m|h|d))+$"}
      example: 30s
    container:
      name: container
      in: query
      description: Makes the node a container, which is removed after its last child. Excludes `lease`.
      schema: {type: boolean}
      allowEmptyValue: true
    ownerLease:
      name: lease
      in: query
      required: true
      description: The lease that owns the lock claim.
      schema: {type: string, pattern: "^[0-9a-fA-F]{16}$"}
      example: "00000000000003e8"
    instanceLease:
      name: lease
      in: query
      required: true
      description: The lease that owns the instance, or `none` for a permanent one.
      schema: {type: string, pattern: "^([0-9a-fA-F]{16}|none)$"}
      example: "00000000000003e8"
    wait:
      name: wait
      in: query
      description: How long to wait for a change before responding; at most 5m.
      schema: {type: string, pattern: "^([0-9]+(ms|s|m|h|d))+$"}
      example: 30s
    after:
      name: after
      in: query
      description: |
        With `wait`, waits for a change after this revision. By default, waits for a change after the request arrives.
      schema: {type: integer, minimum: 0}
      example: 71
    watch:
      name: watch
      in: query
      description: Stream the state after each change, one document per line.
      schema: {type: boolean}
      allowEmptyValue: true
    progress:
      name: progress
      in: query
      description: |
        How long the stream may be idle before a `progress` message is sent, from 100ms to 10s. Treat the connection as
        lost after three intervals of silence. By default `10s`.
      schema: {type: string, pattern: "^([0-9]+(ms|s|m|h|d))+$"}
      example: 2s
    cluster:
      name: Concord-Cluster
      in: header
      description: The cluster id from an earlier response. Any other cluster refuses the request with 409 `other_cluster`.
      schema: {type: string, pattern: "^[0-9a-f]{32}$"}
    successor:
      name: Concord-Successor
      in: header
      description: The newest cluster that has answered and has taken over from another. Its ancestors refuse the request with 503 `recovering`.
      schema: {type: string, pattern: "^[0-9a-f]{32}$"}
    fencingToken:
      name: Concord-Fencing-Token
      in: header
      description: |
        Up to 64 comma-separated fencing tokens for locks that the writer holds. Lock paths are percent-encoded as in a
        URL. All tokens are checked, even those that no guard requires.
      schema: {type: string}
      example: 1001; lock="/billing/run"
    move:
      name: Concord-Move
      in: header
      description: |
        The latest `run` of the move whose copy sends this write. It needs `cluster:admin`, and counts as one of the 64
        fencing tokens. Any other run gets 409, and 0 is the same as no header.
      schema: {type: string, pattern: "^[0-9a-fA-F]{1,16}$"}
      example: "700000001"
    ifMatch:
      name: If-Match
      in: header
      description: Write only if the node is at one of these revisions or, with `*`, if it exists.
      schema: {type: string}
      example: '"17"'
    ifNoneMatch:
      name: If-None-Match
      in: header
      description: Return 304 if the node has one of these tags. Listings are always sent.
      schema: {type: string}
      example: '"17"'
    ifNoneMatchAny:
      name: If-None-Match
      in: header
      description: Write only if the node does not exist.
      schema: {type: string, enum: ["*"]}
    idempotencyKey:
      name: Idempotency-Key
      in: header
      description: The write takes effect once, however often it is sent with this key.
      schema: {type: string, minLength: 1, maxLength: 128, pattern: "^[!-~]+$"}
      example: order-4711
    client:
      name: Concord-Client
      in: header
      description: |
        An alternative to `Idempotency-Key` for client libraries: a random client id, this call's sequence number, and
        the sequence number up to which all calls have been answered.
      schema: {type: string}
      example: 9f86d081884c7d659a2feaa0c55ad015; seq=7; done=6
  headers:
    Revision:
      description: The revision created by a write (the original one for a retry), or the revision observed by a read.
      schema: {type: integer}
      example: 71
    Epoch:
      description: The Raft term of the last entry applied to the state.
      schema: {type: integer}
      example: 4
    Cluster:
      description: The id of the member's cluster, which a request may send back.
      schema: {type: string, pattern: "^[0-9a-f]{32}$"}
      example: 0f1e2d3c4b5a69788796a5b4c3d2e1f0
    Member:
      description: The name of the responding member.
      schema: {type: string}
      example: one
    Leader:
      description: The client URL of the leader, absent when none is known.
      schema: {type: string}
      example: http://127.0.0.1:7400
    CacheControl:
      description: Responses must not be cached.
      schema: {type: string, const: no-store}
    Replayed:
      description: Present if this is the stored response to an earlier request with the same key.
      schema: {type: string, const: "true"}
  schemas:
    Node:
      type: object
      description: A node. `value` and `value_base64` are both absent if the response omits values.
      required: [path, kind, revision, create_revision, version, lease, child_revision, children_count]
      properties:
        path: {type: string}
        value: {type: [string, "null"], description: The value when it is UTF-8; null when there is none.}
        value_base64: {type: string, contentEncoding: base64}
        value_hidden: {type: boolean, description: "Takes the place of a value that a ZooKeeper ACL keeps from the caller."}
        kind: {type: string, enum: [persistent, ephemeral, container, ttl]}
        ttl_ms: {type: integer, description: "Only for `ttl` and `container`: the time as it was set, not what is left."}
        revision: {type: integer, description: The revision at which the value was last written.}
        create_revision: {type: integer}
        version: {type: integer, description: Starts at 1 and increases with each write.}
        lease: {type: [string, "null"], pattern: "^[0-9a-f]{16}$"}
        child_revision: {type: integer, description: The revision at which a child was last created or removed.}
        children_count: {type: integer}
    Deletion:
      allOf:
        - $ref: "#/components/schemas/Node"
        - type: object
          required: [deleted_count]
          properties:
            deleted_count: {type: integer, description: "The number of nodes deleted, including descendants."}
    PartialDeletion:
      type: object
      required: [path, revision, deleted_count, more]
      properties:
        path: {type: string}
        revision: {type: integer}
        deleted_count: {type: integer}
        more: {type: boolean, const: true}
    OmittedNode:
      type: object
      description: The response to a retried write whose node has been compacted.
      required: [path, revision, values_omitted]
      properties:
        path: {type: string}
        revision: {type: integer, description: The revision of the original write.}
        value: {type: string, description: "For an increment, the new value."}
        deleted_count: {type: integer}
        values_omitted: {type: boolean, const: true}
    Listing:
      type: object
      required: [path, revision, nodes]
      properties:
        path: {type: string}
        revision: {type: integer, description: The revision at which all pages are read.}
        nodes:
          type: array
          items: {$ref: "#/components/schemas/Node"}
        next: {type: string, description: The cursor of the next page; absent on the last.}
    WatchDocument:
      description: One line of a watch stream.
      oneOf:
        - type: object
          required: [type, node]
          properties:
            type: {type: string, const: initial}
            id: {type: string, description: "The watch's id, for `POST /v1/watch`."}
            node: {$ref: "#/components/schemas/Node"}
        - type: object
          required: [type, revision]
          properties:
            type: {type: string, enum: [synced, progress]}
            id: {type: string, description: "The watch's id, for `POST /v1/watch`."}
            revision: {type: integer}
        - type: object
          required: [type, revision, events]
          properties:
            type: {type: string, const: events}
            id: {type: string, description: "The watch's id, for `POST /v1/watch`."}
            revision: {type: integer}
            part: {type: integer, minimum: 1, description: Absent if the revision fits in one document.}
            last: {type: boolean, description: "With `part`, whether this is the revision's last part."}
            events: {type: array, minItems: 1, items: {$ref: "#/components/schemas/Event"}}
        - type: object
          required: [type]
          properties:
            type: {type: string, const: no_leader}
        - type: object
          required: [type, reason, revision]
          properties:
            type: {type: string, const: end}
            id: {type: string, description: "The watch's id, for `POST /v1/watch`."}
            reason: {type: string, enum: [compacted, diverged, forbidden, stopping]}
            revision: {type: integer, description: The last revision fully sent.}
    Event:
      type: object
      description: |
        A change to one node. A `put` has `value` or `value_base64`, unless the watch omits values.
      required: [type, path, version, create_revision, previous_revision, lease, cause]
      properties:
        type: {type: string, enum: [put, delete]}
        path: {type: string}
        value: {type: [string, "null"]}
        value_base64: {type: string, contentEncoding: base64}
        value_hidden: {type: boolean, description: "Takes the place of a value that a ZooKeeper ACL keeps from the caller."}
        version: {type: integer, description: "For a deletion, the node's last version."}
        create_revision: {type: integer}
        previous_revision: {type: [integer, "null"], description: The revision of the previous write; null for a new node.}
        lease: {type: [string, "null"], pattern: "^[0-9a-f]{16}$"}
        cause: {type: string, enum: [client, lease_expired, lease_revoked, ttl, container]}
    Count:
      type: object
      required: [path, revision, count]
      properties:
        path: {type: string}
        revision: {type: integer}
        count: {type: integer}
    History:
      type: object
      required: [path, revision, oldest_revision, events]
      properties:
        path: {type: string}
        revision: {type: integer}
        oldest_revision: {type: integer, description: "Earlier changes have been compacted."}
        revision_at_time: {type: integer, description: "With `time_ms`, the revision that was current then."}
        events: {type: array, items: {allOf: [{$ref: "#/components/schemas/Event"}, {$ref: "#/components/schemas/EventTime"}]}}
        next: {type: string}
    EventTime:
      type: object
      required: [revision, time_ms]
      properties:
        revision: {type: integer}
        time_ms: {type: integer, description: "Milliseconds since 1970 on the member that received the write."}
    Transaction:
      type: object
      additionalProperties: false
      properties:
        if: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/Comparison"}}
        then: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/Step"}}
        else: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/Step"}}
    Comparison:
      type: object
      description: A `lock` with `held` or `token`, or a `path` with one other field. What does not exist has 0 and null.
      additionalProperties: false
      properties:
        path: {type: string}
        lock: {type: string}
        op: {type: string, enum: ["=", "!=", "<", ">"], description: "By default `=`."}
        exists: {type: boolean}
        held: {type: boolean}
        value: {type: [string, "null"]}
        value_base64: {type: string, contentEncoding: base64}
        lease: {type: [string, "null"], pattern: "^([0-9a-f]{16}|none)$"}
        version: {type: integer, minimum: 0}
        revision: {type: integer, minimum: 0}
        create_revision: {type: integer, minimum: 0}
        children_count: {type: integer, minimum: 0}
        token: {type: integer, minimum: 0}
    Step:
      type: object
      description: |
        Only `put` and `create` take `lease`, `ttl`, `container` and `parents`, and they need `value` or `value_base64`.
      additionalProperties: false
      required: [op, path]
      properties:
        op: {type: string, enum: [put, create, delete, increment, get, list]}
        path: {type: string}
        value: {type: [string, "null"]}
        value_base64: {type: string, contentEncoding: base64}
        lease: {type: [string, "null"], pattern: "^([0-9a-f]{16}|none)$"}
        ttl: {type: string, pattern: "^([0-9]+(ms|s|m|h|d))+$", description: "As the query parameter. Excludes `lease`."}
        container: {type: boolean, description: "As the query parameter. Excludes `lease`."}
        parents: {type: boolean}
        sequential: {type: string, description: "For `create`, the prefix of a sequential child of `path`."}
        recursive: {type: boolean, description: "For `delete` and `list`."}
        by: {type: integer, description: "For `increment`; 1 by default."}
        values: {type: boolean, description: "For `list`."}
        limit: {type: integer, minimum: 1, maximum: 1000, description: "For `list`."}
        if_exists: {type: boolean, description: "For `put`, `delete` and `increment`, as is `if_revision`."}
        if_revision: {type: [integer, array], minimum: 0, minItems: 1, maxItems: 64, items: {type: integer, minimum: 0}}
        tokens: {type: array, maxItems: 64, items: {$ref: "#/components/schemas/StepToken"}}
    Import:
      type: object
      additionalProperties: false
      required: [nodes]
      properties:
        overwrite: {type: boolean, description: "Replaces existing nodes, instead of failing. The root always exists."}
        nodes: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/ImportedNode"}}
        min_revision:
          type: integer
          minimum: 0
          maximum: 281474976710656
          description: Raises the cluster's revision to at least this. It needs empty `nodes` and the right `cluster:admin`.
    ImportedNode:
      type: object
      description: A node needs `value` or `value_base64`. Its numbers are 0 by default.
      additionalProperties: false
      required: [path]
      properties:
        path: {type: string}
        value: {type: [string, "null"]}
        value_base64: {type: string, contentEncoding: base64}
        acl: {$ref: "#/components/schemas/ACL"}
        created_ms: {type: integer, minimum: 0, description: "ZooKeeper's `ctime`."}
        modified_ms: {type: integer, minimum: 0, description: "ZooKeeper's `mtime`."}
        version: {type: integer, format: int32, description: "ZooKeeper's `version`, which starts at 0."}
        acl_version: {type: integer, format: int32, description: "ZooKeeper's `aversion`."}
        next_sequence:
          type: integer
          minimum: 0
          maximum: 4294967295
          description: The number of a ZooKeeper client's next sequential child, which is (cversion + numChildren) / 2.
        ttl: {type: string, pattern: "^([0-9]+(ms|s|m|h|d))+$", description: As the query parameter of a write.}
        container: {type: boolean, description: As the query parameter of a write.}
    ACL:
      type: array
      description: At most 4096 bytes, of which an entry takes 9 and its id. For a new node without one, anyone may do anything.
      minItems: 1
      items:
        type: object
        additionalProperties: false
        required: [scheme, id, permissions]
        properties:
          scheme: {type: string, enum: [world, digest, ip, x509, sasl]}
          id: {type: string}
          permissions: {type: integer, format: int32, description: "1 read, 2 write, 4 create, 8 delete, 16 admin."}
    KeyPage:
      type: object
      required: [revision, feature_level, keys]
      properties:
        revision: {type: integer}
        feature_level: {type: integer}
        keys: {type: array, items: {$ref: "#/components/schemas/KeyVersion"}}
        next: {type: string}
    KeyVersion:
      type: object
      description: It has `key` or `key_base64`. What is zero, false or no value is left out.
      required: [create_revision, revision, bytes]
      properties:
        key: {type: string, description: "A path, `etcd:KEY` or `consul:KEY`."}
        key_base64: {type: string, contentEncoding: base64}
        value: {type: string}
        value_base64: {type: string, contentEncoding: base64}
        value_hidden: {type: boolean, description: "Takes the place of a value that a ZooKeeper ACL keeps from the caller."}
        flags: {type: string, description: "Consul's flags, in decimal."}
        ttl_ms: {type: integer}
        container: {type: boolean}
        acl: {$ref: "#/components/schemas/ACL"}
        acl_hidden: {type: boolean, description: "The node is not open, and `acls` was not sent."}
        leased: {type: boolean, description: "A lease or a session owns it."}
        create_revision: {type: integer}
        revision: {type: integer}
        bytes: {type: integer, description: "What it counts towards quotas."}
        next_sequence: {type: integer, description: "No sequential child of this node, or of a later one at its path that was deleted too, has had a higher number."}
        sequence: {type: integer, description: "The number of the last child from `?sequential`, if the node still exists."}
    UndoStep:
      type: object
      description: A step needs `key` or `key_base64`, and no two have the same. `put` needs `value` or `value_base64`, and keeps the present ACL unless it has `acl`.
      additionalProperties: false
      required: [op]
      properties:
        op: {type: string, enum: [put, delete, advance], description: "`delete` accepts a missing key. `advance` only applies `next_sequence`."}
        key: {type: string, description: "A path below the root, `etcd:KEY` or `consul:KEY`."}
        key_base64: {type: string, contentEncoding: base64}
        if_revision: {type: integer, minimum: 0, description: "The key's last change. Without it, the key of a `put` must not exist."}
        value: {type: [string, "null"]}
        value_base64: {type: string, contentEncoding: base64}
        flags: {type: string, pattern: "^[0-9]+$", description: "Consul's flags."}
        ttl: {type: string, pattern: "^([0-9]+(ms|s|m|h|d))+$", description: "As the query parameter of a write. Without this or `container`, the node is persistent."}
        container: {type: boolean, description: As the query parameter of a write.}
        acl: {$ref: "#/components/schemas/ACL"}
        next_sequence:
          type: integer
          minimum: 0
          maximum: 281474976710656
          description: Raises the node's sequence counters, in every protocol, as if it had had this many children.
    StepToken:
      type: object
      description: A fencing token for one write.
      additionalProperties: false
      required: [lock, token]
      properties:
        lock: {type: string}
        token: {type: integer, minimum: 0}
    TransactionResult:
      type: object
      required: [succeeded, revision, results]
      properties:
        succeeded: {type: boolean, description: "Whether all comparisons held."}
        revision: {type: integer}
        results: {type: array, items: {$ref: "#/components/schemas/StepResult"}}
        values_omitted: {type: boolean, description: "This is a replay, and the history cannot supply the nodes of its reads."}
    StepResult:
      type: object
      required: [op, path]
      properties:
        op: {type: string, enum: [put, create, delete, increment, get, list]}
        path: {type: string}
        created: {type: boolean}
        value: {type: string, description: "The new value of a counter."}
        deleted_count: {type: integer}
        node: {oneOf: [{$ref: "#/components/schemas/Node"}, {type: "null"}]}
        nodes: {type: [array, "null"], items: {$ref: "#/components/schemas/Node"}}
        next: {type: string, description: "Continues the listing with `?children` and the same options."}
    Published:
      type: object
      required: [offset, revision]
      properties:
        offset: {type: integer}
        revision: {type: integer}
    Retention:
      type: object
      additionalProperties: false
      required: [retain]
      properties:
        retain: {$ref: "#/components/schemas/RetentionLimits"}
    RetentionLimits:
      type: object
      additionalProperties: false
      properties:
        messages: {type: integer, minimum: 1, maximum: 100000, description: "By default 10000."}
        bytes: {type: integer, minimum: 1, maximum: 268435456, description: "By default 16777216."}
        age: {$ref: "#/components/schemas/Duration", description: "From 1s to 8760h; no limit by default."}
    TopicChange:
      type: object
      required: [name, revision]
      properties:
        name: {type: string}
        revision: {type: integer}
    TopicList:
      type: object
      required: [revision, topics]
      properties:
        revision: {type: integer}
        topics: {type: array, items: {$ref: "#/components/schemas/Topic"}}
        next: {type: string}
    Topic:
      type: object
      required: [name, first_offset, next_offset, messages, bytes, retain]
      properties:
        name: {type: string}
        first_offset: {type: integer}
        next_offset: {type: integer}
        messages: {type: integer}
        bytes: {type: integer}
        retain: {type: object, properties: {messages: {type: integer}, bytes: {type: integer}, age_ms: {type: integer}}}
    Increment:
      type: object
      additionalProperties: false
      required: [increment]
      properties:
        increment: {type: integer, exclusiveMinimum: -9007199254740992, exclusiveMaximum: 9007199254740992}
    LeaseID:
      type: string
      pattern: "^[0-9a-f]{16}$"
    Duration:
      type: string
      pattern: "^([0-9]+(ms|s|m|h|d))+$"
    LeaseRequest:
      type: object
      additionalProperties: false
      required: [ttl]
      properties:
        ttl:
          $ref: "#/components/schemas/Duration"
          description: From the `lease_ttl_min_ms` setting (default 1s) to 24h. Other values are rejected, not clamped.
    Lease:
      type: object
      required: [lease, ttl_ms, revision]
      properties:
        lease: {$ref: "#/components/schemas/LeaseID"}
        ttl_ms: {type: integer, description: The lease's full TTL.}
        revision: {type: integer, description: "The revision of the last change to anything the lease owns, or of its grant."}
        token: {type: integer, description: "The fencing token, if the grant has taken the lock in `Concord-Lock`. A replay omits it."}
        lock_held: {type: boolean, description: "True if another lease holds that lock, and otherwise absent."}
    LeaseStatus:
      type: object
      required: [lease, ttl_ms, remaining_ms, revision, nodes, locks]
      properties:
        lease: {$ref: "#/components/schemas/LeaseID"}
        ttl_ms: {type: integer}
        remaining_ms: {type: integer, description: The remaining TTL as measured by the leader.}
        revision: {type: integer, description: The revision of the last change to anything the lease owns.}
        nodes: {type: array, items: {type: string}, description: The paths of the lease's ephemeral nodes.}
        locks: {type: array, items: {type: string}, description: The locks that the lease holds or waits for.}
        second:
          type: boolean
          const: true
          description: Present if the lease has only a lock or a semaphore's permit, and the other kind was claimed at that path before.
        instances:
          type: array
          description: The lease's service instances. Absent if it has none.
          items:
            type: object
            required: [service, id]
            properties:
              service: {type: string}
              id: {type: string}
        process: {$ref: "#/components/schemas/Process"}
        ending: {$ref: "#/components/schemas/Ending"}
    Process:
      type: object
      description: What the lease's owner said about itself in `Concord-Process`.
      properties:
        host: {type: string}
        pid: {type: integer}
        user: {type: string}
        program: {type: string}
    Ending:
      type: boolean
      const: true
      description: Present if the lease cannot be renewed, because it was evicted or restored from a backup.
    LeaseList:
      type: object
      required: [revision, leases]
      properties:
        revision: {type: integer}
        leases:
          type: array
          items:
            type: object
            required: [lease, ttl_ms]
            properties:
              lease: {$ref: "#/components/schemas/LeaseID"}
              ttl_ms: {type: integer}
              process: {$ref: "#/components/schemas/Process"}
              ending: {$ref: "#/components/schemas/Ending"}
        next: {type: string, description: The cursor of the next page; absent on the last.}
    LeaseEnd:
      type: object
      required: [lease, revision]
      properties:
        lease: {$ref: "#/components/schemas/LeaseID"}
        revision: {type: integer}
    KeepAliveRequest:
      type: object
      additionalProperties: false
      required: [leases]
      properties:
        leases: {type: array, minItems: 1, maxItems: 10000, items: {type: string, pattern: "^[0-9a-fA-F]{16}$"}}
    KeepAlives:
      type: object
      required: [leases]
      properties:
        leases:
          type: array
          items:
            oneOf:
              - $ref: "#/components/schemas/Lease"
              - type: object
                required: [lease, code]
                properties:
                  lease: {$ref: "#/components/schemas/LeaseID"}
                  code: {type: string, enum: [lease_expired, lease_not_found, forbidden]}
    LockRequest:
      type: object
      description: At most 64 KiB. `value` and `value_base64` are optional and mutually exclusive.
      additionalProperties: false
      required: [lease]
      properties:
        lease: {type: string, pattern: "^[0-9a-fA-F]{16}$"}
        wait:
          $ref: "#/components/schemas/Duration"
          description: How long to wait in the queue, at most 1h. If omitted or 0s, the request does not wait.
        value: {type: [string, "null"], description: "The value that the holder publishes, such as its address."}
        value_base64: {type: string, contentEncoding: base64}
    LockHolder:
      type: object
      required: [lease, token]
      properties:
        lease: {$ref: "#/components/schemas/LeaseID"}
        token: {type: integer, description: The revision of the grant.}
        value: {type: [string, "null"]}
        value_base64: {type: string, contentEncoding: base64}
        since_ms: {type: integer, description: "When the lock was granted, in milliseconds since 1970."}
        process: {$ref: "#/components/schemas/Process"}
        ending: {$ref: "#/components/schemas/Ending"}
    LockGrant:
      type: object
      required: [path, token, lease, revision]
      properties:
        path: {type: string}
        token: {type: integer, description: The revision of the grant; it grows with every grant of the lock.}
        lease: {$ref: "#/components/schemas/LeaseID"}
        revision: {type: integer}
        repeated: {type: boolean, const: true, description: An earlier request had already acquired the lock.}
    Lock:
      type: object
      required: [path, revision, holder, queue, waiting]
      properties:
        path: {type: string}
        revision: {type: integer, description: The revision of the last change to the holder or queue.}
        holder:
          oneOf:
            - $ref: "#/components/schemas/LockHolder"
            - type: "null"
        queue:
          type: array
          description: The first 100 waiting leases, in queue order.
          items: {$ref: "#/components/schemas/LeaseID"}
        waiting: {type: integer, description: The total number of waiters.}
    LockList:
      type: object
      required: [revision, locks]
      properties:
        revision: {type: integer}
        locks: {type: array, items: {$ref: "#/components/schemas/Lock"}}
        next: {type: string, description: The cursor of the next page; absent on the last.}
    RunStartRequest:
      type: object
      additionalProperties: false
      description: Send either `cron` or `period`.
      properties:
        lease:
          type: [string, "null"]
          pattern: "^[0-9a-fA-F]{16}$"
          description: Required with `period` or `for`. Without it, nothing starts, and a run that is due is `blocked`.
        cron: {type: [string, "null"], description: "The five fields of a crontab, such as `0 7 * * 1-5`, or a name such as `@daily`."}
        zone: {type: [string, "null"], description: "The time zone of `cron`, such as `Europe/London`. By default `UTC`."}
        late:
          type: [string, "null"]
          description: |
            With `cron`, how long after its time an occurrence may start and is not reported as late, from 1m to 366d. By default
            it may start for 1h, and is late after 5m.
        after_ms:
          type: [integer, "null"]
          minimum: 0
          maximum: 281474976710656
          description: With `cron`, start no occurrence at or before this time. A loop sends the `period_start_ms` of its last run.
        for:
          type: [string, "null"]
          description: |
            A past occurrence to start instead of the latest, such as `2026-03-04T07:00`, or a time in a past period. The records
            must show that it has had no run or, with `retry`, no success.
        period: {type: [string, "null"], description: "`month`, or a duration from 1s to 31d, counted from Monday, 5 January 1970 in UTC."}
        offset: {type: [string, "null"], description: "How much later each period begins, such as `3h` or `-2h`; shorter than the period."}
        retry: {type: [boolean, "null"], description: "Whether to start although the period has had runs, if none has succeeded."}
        time_ms:
          type: [integer, "null"]
          minimum: 0
          maximum: 281474976710656
          description: The caller's clock, in milliseconds since 1970. Without it, the leader's clock is not checked.
    RunStart:
      type: object
      required: [path, outcome, time_ms, period_start_ms, period_end_ms]
      properties:
        path: {type: string}
        outcome:
          type: string
          enum: [started, skipped, blocked, early]
          description: |
            `skipped`: no run is due. `blocked`: one may be, but another lease holds the lock. `early`, only with `cron`: the
            next occurrence is close.
        token: {type: integer, description: "The lock's fencing token, if the run has started."}
        time_ms: {type: integer, description: The leader's clock.}
        period_start_ms: {type: integer, description: "The beginning of the period, or the time of the occurrence."}
        period_end_ms: {type: integer, description: "The end of the period, or the time of the following occurrence."}
        occurrence: {type: string, description: "The name of the occurrence, which is its local time."}
        zone: {type: string}
        wait_ms:
          type: integer
          description: With `cron` or `for`, the time until the next occurrence or, if blocked, how long to wait for the lock.
        reason: {type: string, enum: [done, too_late], description: Why an occurrence is skipped.}
        conflict:
          type: boolean
          const: true
          description: The request has changed the schedule back to the one before, as two jobs on one lock do. It is reported once an hour.
        passed_over: {type: string, description: "An occurrence that was too late when this request changed the calendar. `for` can start it."}
    RunFinishRequest:
      type: object
      additionalProperties: false
      required: [lease, token, succeeded]
      properties:
        lease: {type: string, pattern: "^[0-9a-fA-F]{16}$"}
        token: {type: integer, minimum: 0}
        succeeded: {type: boolean}
        exit_code: {type: [integer, "null"], minimum: 0, maximum: 255}
    Run:
      type: object
      required: [token, period_start_ms, started_ms, result]
      properties:
        token: {type: integer}
        period_start_ms: {type: integer}
        occurrence: {type: string}
        started_ms: {type: integer, description: The leader's clock at the start.}
        result: {type: string, enum: [running, succeeded, failed, lost]}
        duration_ms: {type: integer, description: "From the start to the result, on the cluster clock."}
        exit_code: {type: integer}
        process: {$ref: "#/components/schemas/Process"}
    Schedule:
      type: object
      required: [path, period, offset, missed, runs]
      properties:
        path: {type: string}
        period: {type: string, description: "`cron` for a calendar."}
        offset: {type: string}
        cron: {type: string}
        zone: {type: string}
        late: {type: string}
        state:
          type: string
          enum: [ok, due, running, late, missed, failed, unknown]
          description: What has become of a calendar's latest occurrence; `unknown` if this member lacks the zone.
        missed: {type: integer, description: "The periods or occurrences that have passed without a success, by this member's clock."}
        next:
          type: array
          description: A calendar's next five occurrences, or one in a list.
          items: {$ref: "#/components/schemas/NextOccurrence"}
        conflict: {$ref: "#/components/schemas/ScheduleConflict"}
        passed_over: {type: string, description: "An occurrence that was too late when the calendar was changed, until another run starts."}
        runs:
          type: array
          description: Newest first. A calendar may have none yet.
          items: {$ref: "#/components/schemas/Run"}
    NextOccurrence:
      type: object
      required: [occurrence, time, time_ms]
      properties:
        occurrence: {type: string}
        time: {type: string, description: "RFC 3339, with the offset of the job's zone."}
        time_ms: {type: integer}
    ScheduleConflict:
      type: object
      description: Present for up to a day after the schedule was changed back to the one before.
      required: [other, time_ms]
      properties:
        other: {type: string, description: "The other schedule, for people."}
        time_ms: {type: integer}
    ScheduleList:
      type: object
      required: [revision, schedules]
      properties:
        revision: {type: integer}
        schedules:
          type: array
          items: {$ref: "#/components/schemas/Schedule"}
    GuardRequest:
      type: object
      additionalProperties: false
      required: [lock]
      properties:
        lock: {type: string, description: "The path of the lock, such as `/billing/run`."}
    Guard:
      type: object
      required: [path, lock, revision]
      properties:
        path: {type: string}
        lock: {type: string}
        revision: {type: integer, description: "The revision of the change, or of the state that was read."}
    GuardList:
      type: object
      required: [revision, guards]
      properties:
        revision: {type: integer}
        guards:
          type: array
          items:
            type: object
            required: [path, lock]
            properties:
              path: {type: string}
              lock: {type: string}
        next: {type: string, description: The cursor of the next page; absent on the last.}
    PathAndRevision:
      type: object
      required: [path, revision]
      properties:
        path: {type: string}
        revision: {type: integer}
    Registration:
      type: object
      description: At most 64 KiB.
      additionalProperties: false
      required: [lease, address, port]
      properties:
        lease: {type: string, pattern: "^([0-9a-fA-F]{16}|none)$", description: "`none` makes the instance permanent."}
        address: {type: string, minLength: 1, description: "A host name, or an IP address without brackets."}
        port: {type: integer, minimum: 1, maximum: 65535}
        tags: {type: array, items: {type: string}}
        zone: {type: string}
        weight: {type: integer, minimum: 1, maximum: 1000000, description: "By default 1."}
        metadata: {type: object, additionalProperties: {type: string}}
        checks: {type: array, maxItems: 8, items: {$ref: "#/components/schemas/CheckDefinition"}}
        remove_after:
          $ref: "#/components/schemas/Duration"
          description: |
            From 1s to 8760h. Deletes the instance once a check has been `failing` this long, or it has been `unreachable`
            this long and the leader has confirmed that it is gone. Needs a check.
    CheckDefinition:
      type: object
      description: Has exactly one of `tcp`, `http`, `grpc` and `report`. The members probe the first three.
      additionalProperties: false
      required: [name]
      properties:
        name: {type: string, pattern: "^[A-Za-z0-9_:-][A-Za-z0-9_.:-]{0,63}$", description: Unique within the instance.}
        status: {type: string, enum: [passing, warning, failing], description: "Until the first result. By default `failing`."}
        tcp: {type: string, description: "`[tcp://]HOST:PORT`. Passes on a connection."}
        http:
          type: string
          maxLength: 2048
          description: |
            `http[s]://HOST[:PORT]/PATH`, without user info. Follows up to ten redirects on the same host, and then passes on
            2xx or 3xx. 429 and a redirect to another host are `warning`.
        grpc: {type: string, description: "`[grpc://]HOST:PORT[/SERVICE]`. Passes if the standard health call says SERVING."}
        report: {type: boolean, description: "If true, a client reports the status."}
        interval: {$ref: "#/components/schemas/Duration", description: "Probed only. From 1s to 1h; default 10s."}
        timeout: {$ref: "#/components/schemas/Duration", description: "Probed only. From 50ms to 1m; default 2s."}
        fall: {type: integer, minimum: 1, maximum: 16, description: "Bad rounds in a row that change the status. By default 3."}
        rise: {type: integer, minimum: 1, maximum: 16, description: "Good rounds in a row that change the status. By default 2."}
        warn: {type: integer, minimum: 1, maximum: 15, description: "Bad rounds in a row, fewer than `fall`, that turn `passing` into `warning`."}
        method: {type: string, description: "With `http` only. By default `GET`."}
        body: {type: string, description: "With `http` only; never shown again. At most 16 KiB with the URL and the headers."}
        headers:
          type: object
          maxProperties: 16
          additionalProperties: {type: string, maxLength: 2048}
          description: |
            With `http` only; never shown again. Values are printable ASCII. `Connection`, `Content-Length`, `Expect`,
            `TE`, `Transfer-Encoding` and `Upgrade` are refused.
        tls: {type: boolean, description: "With `grpc` only. By default `false`."}
        tls_server_name: {type: string, description: "With TLS only. The name that the certificate must bear, if not HOST."}
        tls_verify: {type: boolean, description: "With TLS only. By default `true`."}
        ttl:
          $ref: "#/components/schemas/Duration"
          description: With `report` only; from 1s to 8760h. The check becomes `failing` after this long without a report.
    CheckStatus:
      type: string
      enum: [passing, warning, unreachable, failing]
      description: From best to worst. The first two keep an instance listed.
    Check:
      type: object
      required: [name, kind, status, reason, since_ms]
      properties:
        name: {type: string}
        kind: {type: string, enum: [tcp, http, grpc, report]}
        target: {type: string, description: "What is probed, without headers and query."}
        status: {$ref: "#/components/schemas/CheckStatus"}
        reason: {type: string, description: "Why the status last changed, or that a new check has no result yet."}
        since_ms: {type: integer, description: "When it did, in milliseconds since 1970."}
    CheckReport:
      type: object
      additionalProperties: false
      required: [status]
      properties:
        status: {type: string, enum: [passing, warning, failing]}
        reason: {type: string, description: Cut to 256 bytes.}
    ServiceChanges:
      type: object
      required: [service, revision, changes]
      properties:
        service: {type: string}
        revision: {type: integer}
        changes:
          type: array
          items:
            type: object
            required: [revision, instance, change, time_ms]
            properties:
              revision: {type: integer}
              instance: {type: string}
              change: {type: string, enum: [registered, removed, draining, undrained, status]}
              check: {type: string}
              status: {$ref: "#/components/schemas/CheckStatus"}
              reason: {type: string, description: Why the status changed or the instance was removed.}
              time_ms: {type: integer, description: In milliseconds since 1970.}
    Instance:
      type: object
      required: [id, address, port, tags, zone, weight, metadata, draining, lease, revision]
      properties:
        id: {type: string}
        address: {type: string}
        port: {type: integer}
        tags: {type: array, items: {type: string}}
        zone: {type: [string, "null"]}
        weight: {type: integer}
        metadata: {type: object, additionalProperties: {type: string}}
        draining: {type: boolean}
        lease: {type: string, pattern: "^([0-9a-f]{16}|none)$"}
        revision: {type: integer, description: The revision of the instance's last change.}
        machine: {type: string, description: The machine through whose agent it was registered; otherwise absent.}
        status: {$ref: "#/components/schemas/CheckStatus", description: The worst of its checks; absent without checks.}
        checks:
          type: array
          items: {$ref: "#/components/schemas/Check"}
          description: While its machine's agent is silent, these include an `unreachable` one named `@machine`. While a check of the whole machine fails, they include a `failing` one named `@node`.
        remove_after: {$ref: "#/components/schemas/Duration"}
        panic: {type: boolean, description: Present if the instance is listed only because its service is in panic.}
        listed: {type: boolean, description: Present with `all`.}
    InstanceChange:
      type: object
      required: [service, id, revision]
      properties:
        service: {type: string}
        id: {type: string}
        revision: {type: integer}
    Draining:
      type: object
      additionalProperties: false
      required: [draining]
      properties:
        draining: {type: boolean}
    Service:
      type: object
      required: [service, revision, instances]
      properties:
        service: {type: string}
        revision: {type: integer}
        instances: {type: array, items: {$ref: "#/components/schemas/Instance"}}
    PrometheusTargets:
      type: array
      items:
        type: object
        required: [targets, labels]
        properties:
          targets: {type: array, items: {type: string}}
          labels: {type: object, additionalProperties: {type: string}}
    TraefikServices:
      type: object
      additionalProperties: false
      properties:
        http:
          type: object
          required: [services]
          properties:
            services: {type: object, additionalProperties: {type: object, required: [loadBalancer]}}
    MachineList:
      type: object
      required: [revision, machines]
      properties:
        revision: {type: integer}
        machines:
          type: array
          items:
            type: object
            required: [name, address, status, since_ms, ttl_ms, instances]
            properties:
              name: {type: string}
              address: {type: string}
              status: {type: string, enum: [alive, silent], description: Whether the machine's lease still runs.}
              departure:
                type: string
                enum: [stopped, left]
                description: Present if its agent was stopped, or the machine has left.
              since_ms: {type: integer, description: When the lease began or ended.}
              ttl_ms: {type: integer}
              instances: {type: integer}
              metadata: {$ref: "#/components/schemas/MachineMetadata"}
              agent: {$ref: "#/components/schemas/AgentCondition"}
    AgentCondition:
      type: object
      description: What an agent has last told of itself. At most 4 KiB.
      required: [build, members, faults]
      properties:
        build: {type: string}
        members: {type: array, items: {type: string}, description: The URLs that it was given.}
        faults: {type: array, items: {type: string}}
        certificate_expiry_ms:
          type: integer
          minimum: 0
          description: When its certificate, or the last authority that it trusts, expires, since 1970.
    MachineMetadata:
      type: object
      description: At most 4 KiB. A name has up to 128 letters, digits, `-` and `_`, and does not begin with `consul-`.
      maxProperties: 64
      additionalProperties: {type: string}
    BackupReport:
      type: object
      required: [every]
      additionalProperties: false
      properties:
        every: {type: string, description: "How often the job runs, as a duration, or `never` if it has ended."}
        failure: {type: string, minLength: 1, description: Why this run has failed. A long one is shortened.}
    MoveRequest:
      type: object
      required: [id, run, direction, stage, prefixes]
      additionalProperties: false
      properties:
        id: {type: string, pattern: "^[0-9a-fA-F]{1,8}$"}
        run:
          type: string
          pattern: "^[0-9a-fA-F]{1,16}$"
          description: Not 0. Its upper 32 bits name a process, and its lower ones count that process's reports.
        direction: {type: string, enum: [in, out]}
        stage: {type: string, enum: [copying, draining, closed, finished, ended], description: "`ended` removes the move."}
        prefixes:
          type: array
          minItems: 1
          maxItems: 64
          items: {type: string}
          description: The keys of one protocol, as `/PATH/`, `etcd:TEXT` or `consul:`. Each has at most 1,024 bytes.
        spared: {type: array, maxItems: 1000, items: {type: string}, description: Paths below them that do not move.}
        peers:
          type: array
          maxItems: 16
          items: {type: string, minLength: 1, maxLength: 512}
          description: The addresses of the other side, in visible ASCII without commas.
        position: {type: integer, minimum: 0, description: "The source's revision, zxid or index that the copy has reached."}
        note: {type: string, description: What a later run must know. At most 128 KiB.}
        replaces: {type: string, pattern: "^[0-9a-fA-F]{1,16}$", description: The latest run of the process from which this one takes over.}
        min_revision: {type: integer, minimum: 0, maximum: 281474976710656, description: Raise the cluster's revision to at least this.}
    Move:
      type: object
      description: The members mean the same as in the request.
      required: [id, run, direction, stage, prefixes, spared, peers, position, note]
      properties:
        id: {type: string}
        run: {type: string}
        direction: {type: string, enum: [in, out]}
        stage: {type: string, enum: [copying, draining, closed, finished, ended]}
        prefixes: {type: array, items: {type: string}}
        spared: {type: array, items: {type: string}}
        peers: {type: array, items: {type: string}}
        position: {type: integer}
        note: {type: string}
        reported_ms: {type: integer, description: "In a list, when the copy last reported, since 1970."}
    MoveList:
      type: object
      required: [moves]
      properties:
        moves: {type: array, items: {$ref: "#/components/schemas/Move"}}
    MachineChange:
      type: object
      required: [name, revision]
      properties:
        name: {type: string}
        revision: {type: integer}
    ServiceList:
      type: object
      required: [revision, services]
      properties:
        revision: {type: integer}
        services:
          type: array
          items:
            type: object
            required: [name, instances]
            properties:
              name: {type: string}
              instances: {type: integer, description: The number of listed instances.}
              unhealthy:
                type: integer
                description: The undrained instances with a `failing` or `unreachable` check; absent if there are none.
              panic: {type: boolean, description: Present if the service is in panic.}
    Cluster:
      type: object
      required: [cluster_id, members]
      properties:
        cluster_id: {type: string}
        leader: {type: string, description: The leader's id; absent when none is known.}
        feature_level: {type: integer, description: The active feature level.}
        members:
          type: array
          items:
            type: object
            required: [id, name, role, leader, peer_address]
            properties:
              id: {type: string}
              name: {type: string}
              role: {type: string, enum: [voter, learner, incoming, outgoing]}
              observer: {type: boolean, description: "True for an observer, which is a `learner` for good; otherwise absent."}
              priority: {type: integer, description: From 0 to 100.}
              leader: {type: boolean}
              peer_address: {type: string}
              client_url: {type: string}
              build: {type: string}
              feature_level: {type: integer, description: The highest feature level that the member supports and allows.}
              match_index: {type: integer, description: The highest log index known to be replicated on the member.}
              lag: {type: integer, description: The number of log entries by which the member trails the leader.}
              silent_ms: {type: integer, description: The time since the leader last heard from the member.}
        change:
          type: object
          description: The membership change in progress, if any.
          required: [number, add, remove, cancelled, waits_for]
          properties:
            number: {type: integer}
            add: {type: array, items: {$ref: "#/components/schemas/NewMember"}}
            remove: {type: array, items: {type: string}}
            voters: {type: array, items: {type: string}}
            observers: {type: array, items: {type: string}}
            cancelled: {type: boolean}
            waits_for: {type: string, description: A human-readable description of what the change is waiting for.}
    NewMember:
      type: object
      required: [id, name, peer]
      additionalProperties: false
      properties:
        id: {type: string, pattern: "^[0-9a-fA-F]{32}$"}
        name: {type: string, pattern: "^[A-Za-z0-9._-]{1,64}$"}
        peer: {type: string, description: "HOST:PORT of the peer port."}
    MemberChange:
      type: object
      description: At least one field must be non-empty.
      additionalProperties: false
      properties:
        add: {type: array, maxItems: 64, items: {$ref: "#/components/schemas/NewMember"}}
        remove: {type: array, maxItems: 64, items: {type: string, pattern: "^[0-9a-fA-F]{32}$"}}
        voters:
          type: array
          description: The ids of the observers that get a vote, once they have caught up.
          maxItems: 64
          items: {type: string, pattern: "^[0-9a-fA-F]{32}$"}
        observers:
          type: array
          description: The ids of the members, present or added, that serve without a vote.
          maxItems: 64
          items: {type: string, pattern: "^[0-9a-fA-F]{32}$"}
        priorities:
          type: object
          description: By id. A leader hands over to a healthy voter with a higher priority. A new member has 50.
          maxProperties: 64
          additionalProperties: {type: integer, minimum: 0, maximum: 100}
    MemberChangeNumber:
      type: object
      required: [change]
      properties:
        change: {type: integer, description: "The change's number, counted from 1 over the cluster's lifetime."}
    Status:
      type: object
      required:
        - member
        - name
        - boot
        - role
        - term
        - commit_index
        - applied_index
        - last_index
        - revision
        - epoch
        - cluster_clock_ms
        - state_hash
        - nodes_count
        - waiting_requests
        - ready
        - version
        - build
        - consistency
      properties:
        member: {type: string, description: The member's id.}
        name: {type: string}
        boot: {type: integer, description: The number of times the member has started.}
        cluster_id: {type: string, description: Absent before the cluster is formed.}
        role: {type: string, enum: [follower, pre_candidate, candidate, leader]}
        term: {type: integer}
        leader: {type: string, description: The leader's id as far as this member knows.}
        leader_url: {type: string}
        commit_index: {type: integer}
        applied_index: {type: integer}
        last_index: {type: integer}
        revision: {type: integer}
        epoch: {type: integer}
        cluster_clock_ms: {type: integer}
        state_hash: {type: string}
        nodes_count: {type: integer}
        state_bytes: {type: integer, description: The size of the state.}
        state_bytes_max: {type: integer, description: The limit in force for `state_bytes`.}
        state_nodes_max: {type: integer, description: The limit in force for `nodes_count`.}
        history_bytes: {type: integer, description: The size of the history.}
        history_bytes_max: {type: integer, description: The limit in force for `history_bytes`.}
        waiting_requests: {type: integer}
        anonymous_writes: {type: boolean, description: Whether this member accepts any write without a token.}
        agreement:
          type: string
          enum: [unknown, agreed, undecided, divided, diverged]
          description: >-
            How this member's state compares with its peers'. `unknown`: not compared yet. `agreed`: a majority has the
            same state. `undecided`: voters disagree, and too few have reported to determine a majority. `divided`: no
            state has a majority, so writes are rejected. `diverged`: this member's state is wrong and is being
            replaced, so all requests are rejected.
        compared_index:
          type: integer
          description: The last index at which a majority was seen to have the same state hash; 0 for none.
        ready: {type: boolean}
        reason: {type: string, description: The reason the member is not ready.}
        feature_level: {type: integer, description: The feature level in this member's applied state.}
        version: {type: string}
        build: {type: string}
        consistency: {type: string, const: local}
    Settings:
      type: object
      required: [settings, feature_level]
      properties:
        feature_level: {type: integer}
        settings: {$ref: "#/components/schemas/SettingValues"}
    UsageRow:
      type: object
      required: [name, is_prefix, keys, bytes, history_bytes]
      properties:
        name: {type: string}
        is_prefix: {type: boolean, description: Whether `name` can be asked for in turn.}
        keys: {type: integer}
        bytes: {type: integer}
        history_bytes: {type: integer}
    Usage:
      type: object
      required: [keys, bytes, history_bytes, rows]
      properties:
        name: {type: string, description: The prefix.}
        keys: {type: integer}
        bytes: {type: integer, description: What counts towards `state_bytes_max`.}
        history_bytes: {type: integer, description: What counts towards `history_bytes_max`.}
        rows: {type: array, items: {$ref: "#/components/schemas/UsageRow"}}
    QuotaLimits:
      type: object
      additionalProperties: false
      minProperties: 1
      properties:
        bytes: {type: integer, minimum: 1, maximum: 1125899906842624}
        keys: {type: integer, minimum: 1, maximum: 1125899906842624}
        written_bytes_per_minute: {type: integer, minimum: 1, maximum: 1125899906842624}
    QuotaFigures:
      type: object
      properties:
        bytes: {type: integer}
        keys: {type: integer}
        written_bytes_per_minute: {type: integer}
    Quota:
      type: object
      required: [prefix, limits]
      properties:
        prefix: {type: string}
        limits: {$ref: "#/components/schemas/QuotaFigures"}
        used: {$ref: "#/components/schemas/QuotaFigures"}
    QuotaList:
      type: object
      required: [quotas]
      properties:
        quotas: {type: array, items: {$ref: "#/components/schemas/Quota"}}
    Finding:
      type: object
      required: [id, severity, text, advice]
      properties:
        id: {type: string}
        severity: {type: string, enum: [notice, warning, error]}
        subject: {type: string, description: "The member, setting, table, token or prefix that it is about."}
        reporter: {type: string, description: "The member that has seen it for itself. Absent if any member can work it out."}
        text: {type: string}
        advice: {type: string}
    Findings:
      type: object
      required: [member, findings]
      properties:
        member: {type: string}
        findings: {type: array, items: {$ref: "#/components/schemas/Finding"}}
        members: {type: array, items: {$ref: "#/components/schemas/ExaminedMember"}}
    ExaminedMember:
      type: object
      required: [name]
      properties:
        name: {type: string}
        client_url: {type: string}
        checked_ms: {type: integer, format: int64, description: "How long ago it last checked its disk and files. Absent if it has not reported of late."}
        links: {type: array, items: {$ref: "#/components/schemas/Link"}}
    Link:
      type: object
      required: [from, silent_ms]
      properties:
        from: {type: string}
        silent_ms: {type: integer, format: int64, description: "How long ago the member last heard this peer; at least 2^50 if it never has."}
    Rate:
      type: object
      required: [name, requests_per_second]
      properties:
        name: {type: string}
        requests_per_second: {type: number}
    Activity:
      type: object
      required: [callers, prefixes]
      properties:
        callers: {type: array, items: {$ref: "#/components/schemas/Rate"}}
        prefixes: {type: array, items: {$ref: "#/components/schemas/Rate"}}
    LeaderWish:
      type: object
      additionalProperties: false
      properties:
        to: {type: string, minLength: 1, description: "A member's id (32 hex digits), or its name if that is unique."}
    Leader:
      type: object
      required: [leader, epoch]
      properties:
        leader:
          type: object
          required: [id, name]
          properties:
            id: {type: string}
            name: {type: string}
            client_url: {type: string, description: Absent until the responding member has heard from the leader.}
        epoch: {type: integer, description: The epoch (Raft term) of the new leader.}
    SettingsChange:
      type: object
      additionalProperties: false
      required: [settings]
      properties:
        settings: {$ref: "#/components/schemas/SettingValues"}
    SettingValues:
      type: object
      additionalProperties: false
      properties:
        value_bytes_max: {type: integer, minimum: 1, maximum: 4194304, description: "By default 1048576."}
        path_bytes_max: {type: integer, minimum: 1, maximum: 65535, description: "By default 4096."}
        path_levels_max: {type: integer, minimum: 1, maximum: 1024, description: "By default 64."}
        nodes_changed_max: {type: integer, minimum: 1, maximum: 1000000, description: "By default 10000."}
        state_bytes_max: {type: integer, minimum: 1, maximum: 1099511627776, description: "By default 4294967296."}
        state_nodes_max: {type: integer, minimum: 1, maximum: 1000000000, description: "By default 10000000."}
        history_bytes_max: {type: integer, minimum: 0, maximum: 1099511627776, description: "By default 268435456."}
        history_revisions_max: {type: integer, minimum: 0, maximum: 1000000000, description: "By default 10000000."}
        clients_max: {type: integer, minimum: 1, maximum: 100000000, description: "By default 100000."}
        idempotency_keys_max: {type: integer, minimum: 1, maximum: 100000000, description: "By default 1000000."}
        idempotency_bytes_max: {type: integer, minimum: 1, maximum: 1099511627776, description: "By default 536870912."}
        idempotency_kept_ms: {type: integer, minimum: 600000, maximum: 86400000, description: "By default 600000."}
        client_kept_ms: {type: integer, minimum: 600000, maximum: 86400000, description: "By default 600000."}
        client_open_max: {type: integer, minimum: 1, maximum: 65536, description: "By default 1024."}
        lease_ttl_min_ms:
          type: integer
          minimum: 100
          maximum: 86400000
          description: The shortest `ttl` of a new lease. By default 1000.
        service_panic_percent:
          type: integer
          minimum: 0
          maximum: 100
          description: |
            A service is in panic while fewer than this share of its undrained instances are listed; 0 turns panic off.
            Any other value also keeps the instances of silent agents listed while the leader doubts its own view.
            By default 1.
        etcd_request_bytes_max:
          type: integer
          minimum: 1024
          maximum: 4194304
          description: The largest write of an etcd client. By default 1572864.
        etcd_txn_ops_max:
          type: integer
          minimum: 1
          maximum: 1000
          description: The length of each list in a transaction of an etcd client. By default 128.
    Version:
      type: object
      required: [version, build, api, feature_level, cluster_feature_level]
      properties:
        version: {type: string}
        build: {type: string}
        api: {type: array, items: {type: string}}
        feature_level: {type: integer}
        cluster_feature_level: {type: integer}
    Health:
      type: object
      required: [status]
      properties:
        status: {type: string, enum: [alive, ready]}
    AccessName: {type: string, pattern: "^[A-Za-z0-9][A-Za-z0-9._:@-]{0,63}$"}
    TokenSecret:
      type: string
      pattern: "^[0-9a-fA-F]{64}$"
      description: |
        256 random bits. The member chooses them if they are left out. It does not store them, so a request with
        `Idempotency-Key` or `Concord-Client` must bring its own.
    Right:
      type: object
      required: [scope, level]
      additionalProperties: false
      properties:
        scope: {type: string, enum: [kv, locks, services, topics, leases, cluster, backups, auth, etcd, consul]}
        level: {type: string, enum: [read, write, admin]}
        prefix:
          type: string
          maxLength: 512
          description: |
            For the first four scopes, a path that starts and ends with a slash. For `etcd` and `consul`,
            any start of a key. The other scopes have none.
        key:
          type: string
          readOnly: true
          description: Instead of `prefix`, the start of a range that etcd's Auth service has granted, in URL-safe Base64.
        range_end: {type: string, readOnly: true, description: The end of that range.}
        write_only: {type: boolean, readOnly: true, description: Set if that service has granted writing without reading.}
    RoleRequest:
      type: object
      required: [rights]
      additionalProperties: false
      properties:
        rights: {type: array, maxItems: 64, items: {$ref: "#/components/schemas/Right"}}
    Role:
      type: object
      required: [name, rights]
      properties:
        name: {$ref: "#/components/schemas/AccessName"}
        rights: {type: array, items: {$ref: "#/components/schemas/Right"}}
    RoleList:
      type: object
      required: [roles]
      properties:
        roles: {type: array, items: {$ref: "#/components/schemas/Role"}}
        next: {$ref: "#/components/schemas/AccessName"}
    LoginRuleRequest:
      type: object
      required: [audience, claims, roles]
      additionalProperties: false
      properties:
        issuer: {type: string, minLength: 1, maxLength: 512, description: "The tokens' `iss`. Without it, they must have none."}
        audience: {type: string, minLength: 1, maxLength: 512, description: "A value of their `aud`."}
        claims:
          type: object
          minProperties: 1
          maxProperties: 16
          additionalProperties: {type: string, minLength: 1, maxLength: 512}
          description: A name may be a JSON pointer, and a value may end with `*`.
        roles: {type: array, minItems: 1, maxItems: 16, items: {$ref: "#/components/schemas/AccessName"}}
        keys: {type: array, items: {type: object}, description: The issuer's public keys as JSON Web Keys.}
        keys_url: {type: string, minLength: 1, maxLength: 512, description: "Where the members read a set of those, in place of `keys`."}
        keys_ca: {type: string, maxLength: 8192, description: "The authorities for that URL in PEM, in place of the system's."}
    LoginRule:
      type: object
      required: [name, audience, claims, roles, key_ids]
      properties:
        name: {type: string}
        issuer: {type: string}
        audience: {type: string}
        claims: {type: object, additionalProperties: {type: string}}
        roles: {type: array, items: {$ref: "#/components/schemas/AccessName"}}
        keys_url: {type: string}
        key_ids: {type: array, items: {type: string}, description: Those of the keys that the cluster has now.}
    LoginRuleList:
      type: object
      required: [rules]
      properties:
        rules: {type: array, items: {$ref: "#/components/schemas/LoginRule"}}
    TokenRequest:
      type: object
      required: [roles]
      additionalProperties: false
      properties:
        roles: {type: array, minItems: 1, maxItems: 16, items: {$ref: "#/components/schemas/AccessName"}}
        ttl: {type: string, pattern: "^(([0-9]+(ms|s|m|h|d))+|never)$", description: The lifetime from now on; at most 87600h.}
        requests_per_second: {type: integer, minimum: 0, maximum: 10000000, description: On each member; 0 for no limit.}
        trust_earlier: {type: boolean, description: Also accept certificates from before a token for their name ended.}
        certificate: {type: string, minLength: 1, maxLength: 256, description: A common name to accept instead of a secret.}
        secret: {$ref: "#/components/schemas/TokenSecret"}
        consul_secret:
          type: string
          minLength: 1
          description: |
            The `SecretID` of a token of Consul, in place of `secret` and `certificate`. The id must be `consul-` and the
            first 20 hexadecimal digits of the SHA-256 of `id SECRET`. A UUID then works in every API, other text only in Consul's.
    TokenUpdate:
      type: object
      additionalProperties: false
      minProperties: 1
      properties:
        roles: {type: array, minItems: 1, maxItems: 16, items: {$ref: "#/components/schemas/AccessName"}}
        ttl: {type: string, pattern: "^(([0-9]+(ms|s|m|h|d))+|never)$", description: The lifetime from now on; at most 87600h.}
        requests_per_second: {type: integer, minimum: 0, maximum: 10000000, description: On each member; 0 for no limit.}
        trust_earlier: {type: boolean, description: Also accept certificates from before a token for their name ended.}
    RotationRequest:
      type: object
      additionalProperties: false
      properties:
        overlap: {type: string, pattern: "^([0-9]+(ms|s|m|h|d))+$", description: "How long the old secret works. By default `24h`."}
        secret: {$ref: "#/components/schemas/TokenSecret"}
    AccessInitRequest:
      type: object
      additionalProperties: false
      properties:
        id: {$ref: "#/components/schemas/AccessName"}
        keep_anonymous: {type: boolean, description: Give the role anonymous all rights except those on auth.}
        reset: {type: boolean, description: Revoke all tokens that can manage tokens.}
        secret: {$ref: "#/components/schemas/TokenSecret"}
    AccessChange:
      type: object
      required: [id, revision]
      properties:
        id: {$ref: "#/components/schemas/AccessName"}
        token: {type: string, description: The new bearer token. It cannot be read again.}
        revision: {type: integer}
        issued_after_ms: {type: integer, description: "When a token for the same certificate name was last revoked or expired, since 1970. Only later certificates work."}
    Token:
      type: object
      required: [id, roles]
      properties:
        id: {$ref: "#/components/schemas/AccessName"}
        roles: {type: array, items: {$ref: "#/components/schemas/AccessName"}}
        certificate: {type: string}
        expires_in_ms: {type: integer}
        previous_expires_in_ms: {type: integer}
        previous_users: {type: array, items: {type: string}, description: Addresses that have yet to follow a rotation.}
        previous_users_incomplete: {type: boolean, description: The token has more users than are remembered.}
        used_ago_ms: {type: integer, description: A use that lasts is noted every ten minutes.}
        previous_used_ago_ms: {type: integer, description: The latest use of an old secret.}
        refused_ago_ms: {type: integer}
        requests_per_second: {type: integer}
    TokenList:
      type: object
      required: [tokens]
      properties:
        tokens: {type: array, items: {$ref: "#/components/schemas/Token"}}
        next: {$ref: "#/components/schemas/AccessName"}
    Identity:
      type: object
      required: [enabled, kind, roles, rights]
      properties:
        enabled: {type: boolean}
        kind: {type: string, enum: [token, certificate, anonymous, local]}
        id: {$ref: "#/components/schemas/AccessName"}
        roles: {type: array, items: {$ref: "#/components/schemas/AccessName"}}
        rights: {type: array, items: {$ref: "#/components/schemas/Right"}}
        expires_in_ms: {type: integer}
    Problem:
      type: object
      description: An error (RFC 9457). `detail` says what is wrong and what to do.
      required: [type, title, status, detail, code, retryable]
      properties:
        type: {type: string, format: uri}
        title: {type: string}
        status: {type: integer}
        detail: {type: string}
        code: {type: string}
        retryable: {type: boolean, description: Whether the same request may succeed when it is sent again.}
        retry_after_ms: {type: integer}
        outcome: {type: string, const: unknown, description: The request may have taken effect or may still do so.}
        path: {type: string}
        revision: {type: integer}
        index: {type: integer, description: "In a transaction, the position of the failed element in its list."}
        offset: {type: integer, description: "For a topic, the nearest offset that can be read."}
        node: {$ref: "#/components/schemas/Node"}
        holder:
          $ref: "#/components/schemas/LockHolder"
          description: With `lock_held`, the holder at the time of the refusal. It may be omitted if that holder has since lost the lock.
        place: {type: integer, description: "With `lock_held`, the queue position; 1 is next in line."}
        values_omitted: {type: boolean, description: "The node is omitted because its revision is compacted or too old. This happens for a retry, or for a write that the member skipped by installing a snapshot."}
  responses:
    InvalidRequest:
      description: "`invalid_request` or `invalid_path`: the request changed nothing."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example:
            type: urn:concord:error:invalid_request
            title: The request is not well-formed
            status: 400
            detail: "unknown parameter 'chldren'; did you mean children?"
            code: invalid_request
            retryable: false
    Unauthenticated:
      description: "`unauthenticated`: the token is missing, wrong, expired or revoked."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Forbidden:
      description: "`forbidden`: the token lacks a right. Also `host_not_allowed` and `origin_not_allowed`."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    ForbiddenWrite:
      description: |
        `guarded`: the path is guarded by the lock named in `detail`, and either the write lacks its fencing token or
        the lock is not held; or a move holds the key. Other possible codes are `forbidden`, `host_not_allowed` and `origin_not_allowed`.
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example:
            type: urn:concord:error:guarded
            title: The path is guarded by a lock
            status: 403
            detail: "the path is guarded by the lock /billing/run, and either nobody holds it or its token is missing: acquire it, and send its token in Concord-Fencing-Token"
            code: guarded
            retryable: false
            path: /billing/total
    NotFound:
      description: "`not_found`: there is no such node."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example:
            type: urn:concord:error:not_found
            title: Not found
            status: 404
            detail: there is no such node
            code: not_found
            retryable: false
            path: /config/colour
    ParentOrLeaseNotFound:
      description: |
        `parent_not_found`: create the parent first, or set `parents`. `lease_not_found`: no such lease was ever
        granted.
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Timeout:
      description: "`timeout`: the request timed out and had no effect."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Conflict:
      description: |
        - `not_empty`: the node to delete or make ephemeral has children.
        - `other_cluster`: `Concord-Cluster` names another cluster. Any request can get this.
        - `stale_token`: a fencing token is not the lock's current one, so another client may hold the lock.
        - `conflict`: the value to increment is not a number, the sum overflows, the client's sequence number has
          already completed, a write to an ephemeral node specifies no owner, the parent is ephemeral, the node or
          instance belongs to a newer lease, or the cluster's feature level does not support the request yet.
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    OtherCluster:
      description: "`other_cluster`: `Concord-Cluster` names another cluster."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Compacted:
      description: "`compacted`: the requested revision is no longer retained; `revision` is the oldest available."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    ClientExpired:
      description: |
        `client_expired`: the client session has expired; start again with a new id and `seq=1`. `lease_expired`: the
        lease in the request has ended; request a new one.
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    LeaseExpired:
      description: "`lease_expired`: the lease has ended and everything it owned was removed; request a new one."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example:
            type: urn:concord:error:lease_expired
            title: The lease has expired
            status: 410
            detail: the lease has ended, and everything attached to it is gone; request a new one
            code: lease_expired
            retryable: false
    LeaseNotFound:
      description: "`lease_not_found`: no such lease was ever granted."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    FailedCondition:
      description: "`revision_mismatch` or `already_exists`. The response includes the current node."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example:
            type: urn:concord:error:revision_mismatch
            title: The node is not at this revision
            status: 412
            detail: the node is at none of the revisions in If-Match; read it and decide again
            code: revision_mismatch
            retryable: false
            path: /config/colour
            revision: 18
            node:
              path: /config/colour
              value: red
              kind: persistent
              revision: 18
              create_revision: 3
              version: 5
              lease: null
              child_revision: 3
              children_count: 0
    TooLarge:
      description: "`too_large`: a value, path or body exceeds its size limit."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    IdempotencyConflict:
      description: "`idempotency_conflict`: the key was used for another request."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Overloaded:
      description: "`overloaded`: retry after `retry_after_ms`. `limit_exceeded`: the request exceeds a limit."
      headers:
        Retry-After:
          description: For `overloaded`, the delay rounded up to whole seconds.
          schema: {type: integer, minimum: 1}
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Unsupported:
      description: "`unsupported`: this version does not support a parameter or header in the request."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
    Unavailable:
      description: "`no_leader`, `recovering` or `read_only`: the request had no effect."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example:
            type: urn:concord:error:no_leader
            title: The cluster has no leader
            status: 503
            detail: "nothing happened: no leader is known; send it again, here or to another member"
            code: no_leader
            retryable: true
            retry_after_ms: 25
    OutcomeUnknown:
      description: "`timeout` with `outcome: unknown`: retryable when the write had an `Idempotency-Key`."
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
          example:
            type: urn:concord:error:timeout
            title: The request timed out
            status: 504
            detail: the request timed out and the write may or may not have taken effect; send it again with the same key to learn the outcome
            code: timeout
            retryable: true
            outcome: unknown
    NoSpace:
      description: >-
        `no_space`: the state has reached its size limit, or no quorum of members has free disk space. In the latter
        case the response includes `retry_after_ms` and the request had no effect. In the former, a write with
        `Idempotency-Key` or `Concord-Client` is not `retryable`, because its refusal is stored. Deletions are still allowed.
      content:
        application/problem+json:
          schema: {$ref: "#/components/schemas/Problem"}
