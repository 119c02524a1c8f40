// A client of the APIs over HTTP, and of DNS.

package main

import (
	"bufio"
	"bytes"
	"io"
	"math"
	"net"
	"net/http"
	"strings"
	"time"
)

// send takes headers as pairs of a name and a value, and accepts any status.
func (s *side) send(method, url, body string, headers ...string) *http.Response {
	request, err := http.NewRequestWithContext(s.ctx, method, url, strings.NewReader(body))
	must(err)
	for i := 0; i < len(headers); i += 2 {
		request.Header.Set(headers[i], headers[i+1])
	}
	response, err := s.web.Do(request)
	must(err)
	return response
}

// expectStatus reads a URL, and returns the headers.
func (s *side) expectStatus(status int, url string, headers ...string) http.Header {
	response := s.send("GET", url, "", headers...)
	defer response.Body.Close()
	_, err := io.Copy(io.Discard, response.Body)
	expect(err == nil && response.StatusCode == status, url, "gave", response.Status, err)
	return response.Header
}

func (s *side) open(method, url, body string) *http.Response {
	response := s.send(method, url, body)
	if response.StatusCode > 299 {
		defer response.Body.Close()
		reply, _ := io.ReadAll(response.Body)
		panic(format("%s %s: %d %s", method, url, response.StatusCode, reply))
	}
	return response
}

func (s *side) call(method, url, body string) []byte {
	response := s.open(method, url, body)
	defer response.Body.Close()
	var reply bytes.Buffer
	reply.Grow(int(math.Max(0, float64(response.ContentLength))) + 512)
	_, err := reply.ReadFrom(response.Body)
	must(err)
	return reply.Bytes()
}

func (s *side) get(url string, bytesMin int) http.Header {
	response := s.open("GET", url, "")
	defer response.Body.Close()
	size, err := io.Copy(io.Discard, response.Body)
	expect(err == nil && int(size) >= bytesMin, url, "gave", size, "bytes", err)
	return response.Header
}

// member returns the last string of this name in a JSON document.
func member(document []byte, name string) string {
	start := bytes.LastIndex(document, []byte(`"`+name+`":"`))
	if start < 0 {
		return ""
	}
	value, _, _ := strings.Cut(string(document[start+len(name)+4:]), `"`)
	return value
}

// follow returns a function that waits for so many more lines with this text.
func (s *side) follow(path, text string) func(int) {
	lines := bufio.NewScanner(s.open("GET", s.url(0)+path, "").Body)
	lines.Buffer(nil, 8*mib)
	return func(count int) {
		for count > 0 {
			expect(lines.Scan(), "a stream ended", lines.Err())
			count -= bytes.Count(lines.Bytes(), []byte(text))
		}
	}
}

const recordA, recordAAAA, recordSRV = 1, 28, 33

// resolvers returns UDP sockets for the first member's DNS.
func (s *side) resolvers(count int) (sockets []net.Conn) {
	for i := 0; i < count; i++ {
		socket, err := net.Dial("udp", address(0, dnsPort))
		must(err)
		s.closers = append(s.closers, socket)
		sockets = append(sockets, socket)
	}
	return
}

// resolve returns the code of the response, and how many answers it has.
func resolve(socket net.Conn, id int, name string, kind byte) (code, answers byte) {
	query := []byte{byte(id >> 8), byte(id), 1, 0, 0, 1, 0, 0, 0, 0, 0, 0}
	for _, label := range strings.Split(name+".", ".") {
		query = append(append(query, byte(len(label))), label...)
	}
	socket.SetDeadline(time.Now().Add(30 * time.Second))
	socket.Write(append(query, 0, kind, 0, 1))
	reply := make([]byte, 1500)
	_, err := socket.Read(reply)
	must(err)
	return reply[3] & 15, reply[7]
}
