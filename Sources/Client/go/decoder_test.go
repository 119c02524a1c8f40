package concord

import (
	"bytes"
	"encoding/json"
	"reflect"
	"testing"
	"unicode/utf8"
)

func FuzzStringsAreReadAsPackageJSONReadsThem(f *testing.F) {
	for _, seed := range []string{`""`, ` "é" `, `"a\"\\\/\b\f\n\r\t\\"`, `"\u00e9\ud83d\ude00\ud83d\u0041\ude00"`, `"\u12"`, `"\x"`, `"a\`, `null`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		d := decoder{rest: text}
		got, want := d.text(), ""
		err := json.Unmarshal(text, &want)
		// The decoder passes control characters and bytes that are not UTF-8, which no member sends.
		if utf8.Valid(text) && (err == nil || bytes.IndexFunc(text, func(r rune) bool { return r < ' ' }) < 0) {
			expectEqual(t, d.finish() == nil, err == nil)
			expectEqual(t, err != nil || got == want, true)
		}
	})
}

func FuzzALineIsReadWholeOrNotAtAll(f *testing.F) {
	f.Add("/a \"é\"", []byte{0xff, 0}, uint64(1<<63-1))
	f.Add("/", []byte(`{"a":["\"}"]}`), uint64(0))
	f.Add("/", []byte{}, uint64(7))
	f.Fuzz(func(t *testing.T, path string, value []byte, number uint64) {
		if !utf8.ValidString(path) || len(path)+len(value) > 200 {
			return
		}
		revision := int64(number >> 1)
		value = append([]byte{}, value...)
		event := object{"type": "delete", "cause": "ttl", "path": path, "lease": nil, "version": revision, "value": nil, "value_base64": value}
		if utf8.Valid(value) {
			event["value"], event["value_base64"] = string(value), nil
		}
		event["novel"] = []any{object{path: path}, -1.5, true, nil}
		text, _ := json.MarshalIndent(object{"type": "events", "revision": revision, "part": 2, "last": true, "events": []any{event}}, "", " ")
		l, ok := parseLine(text, clusterID)
		want := []Change{{Node{Path: path, Value: value, Version: revision}, true, "ttl"}}
		if !ok || !reflect.DeepEqual([]any{l.Type, l.Revision, l.Part, l.Last, l.Events}, []any{"events", revision, int64(2), true, want}) {
			t.Fatalf("%s gives %+v", text, l)
		}
		for length := range text {
			_, ok := parseLine(text[:length], clusterID)
			expectEqual(t, ok, false)
		}
	})
}

func FuzzNamesAreReadAndValuesSkippedAsPackageJSONDoes(f *testing.F) {
	for _, seed := range []string{`{}`, `{"":1,"a" :"}",  "b":[{"c":null}]}`, `{"a\"":-1.5e3,"\u00e9\\":{"a":"\""}}`, `{"a`, `{"a"`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		d := decoder{rest: text}
		got := map[string]bool{}
		d.object(func(name []byte) {
			got[string(name)] = true
			d.skip()
		})
		var want map[string]json.RawMessage
		if json.Unmarshal(text, &want) != nil || !utf8.Valid(text) {
			return
		}
		expectError(t, d.finish(), nil)
		expectEqual(t, len(got), len(want))
		for name := range want {
			expectEqual(t, got[name], true)
		}
	})
}
