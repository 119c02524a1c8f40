package concord

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// A decodable reads itself from JSON. The documents that can be large do so, because package json passes over each byte
// twice with a call for each, which costs many times as much as receiving it.
type decodable interface{ decode(*decoder) }

var errMalformed = errors.New("it is not the JSON that was expected")

// decode fills the result, which shares no memory with the text.
func decode(text []byte, result any) error {
	document, ok := result.(decodable)
	if !ok {
		return json.Unmarshal(text, result)
	}
	d := decoder{rest: text}
	document.decode(&d)
	return d.finish()
}

// A decoder reads one JSON document. It refuses any that is cut short, but is lenient about what it skips. After a
// failure, it has no text left, and its methods return zero values. They do so for null too.
type decoder struct {
	rest      []byte
	hasFailed bool
}

func (d *decoder) finish() error {
	if d.peek(); d.hasFailed || len(d.rest) > 0 {
		return errMalformed
	}
	return nil
}

func (d *decoder) fail() {
	d.rest = nil
	d.hasFailed = true
}

// peek returns the next byte that is not white space, or 0 at the end.
func (d *decoder) peek() byte {
	for ; len(d.rest) > 0; d.rest = d.rest[1:] {
		if b := d.rest[0]; b > ' ' || b != ' ' && b != '\n' && b != '\r' && b != '\t' {
			return b
		}
	}
	return 0
}

func (d *decoder) takes(b byte) bool {
	if d.peek() != b {
		return false
	}
	d.rest = d.rest[1:]
	return true
}

func (d *decoder) expect(b byte) {
	if !d.takes(b) {
		d.fail()
	}
}

func (d *decoder) takesWord(word string) bool {
	if d.peek() != word[0] || len(d.rest) < len(word) || string(d.rest[:len(word)]) != word {
		return false
	}
	d.rest = d.rest[len(word):]
	return true
}

// sequence calls read at each element or member between two brackets.
func (d *decoder) sequence(open, end byte, read func()) {
	if d.takesWord("null") {
		return
	}
	if d.expect(open); d.takes(end) {
		return
	}
	for more := !d.hasFailed; more; more = d.takes(',') {
		read()
	}
	d.expect(end)
}

func (d *decoder) array(read func()) { d.sequence('[', ']', read) }

// object calls read with each name. That must read or skip the value.
func (d *decoder) object(read func(name []byte)) {
	d.sequence('{', '}', func() { read(d.name()) })
}

// name reads the name of a member and its colon. Names are short, so one pass over them beats the searches of quoted.
func (d *decoder) name() []byte {
	if rest := d.rest; len(rest) > 0 && rest[0] == '"' {
		for end := 1; end < len(rest)-1 && rest[end] != '\\'; end++ {
			if rest[end] == '"' {
				d.rest = rest[end+1:]
				d.expect(':')
				return rest[1:end]
			}
		}
	}
	name, _ := d.quoted()
	d.expect(':')
	return name
}

func (d *decoder) boolean() bool {
	isTrue := d.takesWord("true")
	if !isTrue && !d.takesWord("false") && !d.takesWord("null") {
		d.fail()
	}
	return isTrue
}

// integer reads a number from 0 to 2⁶³-1.
func (d *decoder) integer() int64 {
	if d.takesWord("null") {
		return 0
	}
	var value uint64
	length := 0
	for ; length < len(d.rest) && d.rest[length]-'0' <= 9; length++ {
		value = 10*value + uint64(d.rest[length]-'0')
	}
	if length == 0 || length > 19 || int64(value) < 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[length:]
	return int64(value)
}

func (d *decoder) text() string {
	content, _ := d.quoted()
	return string(content)
}

// bytes returns nil only for null.
func (d *decoder) bytes() []byte {
	content, isCopy := d.quoted()
	if content == nil || isCopy {
		return content
	}
	return append([]byte{}, content...)
}

func (d *decoder) base64() []byte {
	content, _ := d.quoted()
	if content == nil {
		return nil
	}
	value := make([]byte, base64.StdEncoding.DecodedLen(len(content)))
	length, err := base64.StdEncoding.Decode(value, content)
	if err != nil {
		d.fail()
	}
	return value[:length]
}

// quoted returns the content of a string, and whether that is a copy, as it is if there are escapes.
func (d *decoder) quoted() ([]byte, bool) {
	if !d.takes('"') {
		if !d.takesWord("null") {
			d.fail()
		}
		return nil, false
	}
	end := bytes.IndexByte(d.rest, '"')
	if end >= 0 && bytes.IndexByte(d.rest[:end], '\\') < 0 {
		content := d.rest[:end]
		d.rest = d.rest[end+1:]
		return content, false
	}
	rest := d.rest
	for end = 0; end < len(rest) && rest[end] != '"'; end++ {
		if rest[end] == '\\' {
			end++
		}
	}
	if end < len(rest) {
		if content, ok := unescape(rest[:end]); ok {
			d.rest = rest[end+1:]
			return content, true
		}
	}
	d.fail()
	return nil, false
}

var escapes = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// unescape needs a text in which a byte follows each backslash that begins an escape.
func unescape(text []byte) ([]byte, bool) {
	content := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		switch b := text[i]; {
		case b != '\\':
			content = append(content, b)
		case escapes[text[i+1]] != 0:
			i++
			content = append(content, escapes[text[i]])
		default:
			character := codeUnit(text[i:])
			if character < 0 {
				return nil, false
			}
			i += 5
			if pair := utf16.DecodeRune(character, codeUnit(text[i+1:])); pair != utf8.RuneError {
				character = pair
				i += 6
			}
			content = utf8.AppendRune(content, character)
		}
	}
	return content, true
}

// codeUnit returns the number of a leading \uXXXX, or -1.
func codeUnit(text []byte) rune {
	if len(text) < 6 || text[0] != '\\' || text[1] != 'u' {
		return -1
	}
	unit, err := strconv.ParseUint(string(text[2:6]), 16, 16)
	if err != nil {
		return -1
	}
	return rune(unit)
}

// skip passes over one value. It does not recurse, so no depth can exhaust the stack.
func (d *decoder) skip() {
	for depth := 0; ; {
		switch b := d.peek(); {
		case b == 0:
			d.fail()
			return
		case b == '"':
			d.quoted()
			continue
		case b == '{' || b == '[':
			depth++
		case depth == 0 && (b == ',' || b == '}' || b == ']'):
			return
		case b == '}' || b == ']':
			depth--
		}
		d.rest = d.rest[1:]
	}
}
