/// Shows, edits and compares values without altering a byte.
let valuesJS: StaticString = #"""
    import { invalid } from './api.js';
    import { button, empty, field, h, invisible, muted, plural, size, text } from './dom.js';

    // Larger values are cut off on screen. They can still be downloaded and edited whole.
    const shownCharactersMax = 32 * 1024;
    const shownBytesMax = 16 * 1024;
    // Bounds the table of a line comparison. Beyond it, the whole changed region is shown as replaced.
    const diffCellsMax = 1e6;
    const diffLinesMax = 500;

    const encode = (string) => new TextEncoder().encode(string);
    const hex = (bytes) => Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join(' ');

    function decode(bytes) {
      try {
        return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
      } catch {
        return null;
      }
    }

    // Returns the value of a node, event, message or lock holder, or null if it has none.
    export function bytesOf({ value, value_base64: base64 }) {
      if (base64 != null) return Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
      return value == null ? null : encode(value);
    }

    export function preview(item, lengthMax = 80) {
      if (item.value_base64) return muted(`binary, ${size(atob(item.value_base64).length)}`);
      if (!item.value) return muted(item.value === '' ? 'empty' : 'no value');
      const line = item.value.slice(0, lengthMax).replace(/\n */g, ' ');
      return h('code', text(line), item.value.length > lengthMax && '…');
    }

    function hexDump(bytes) {
      const lines = [];
      for (let offset = 0; offset < bytes.length; offset += 16) {
        const row = bytes.subarray(offset, offset + 16);
        const ascii = String.fromCharCode(...row).replace(/[^ -~]/g, '.');
        lines.push(`${offset.toString(16).padStart(6, '0')}  ${hex(row).padEnd(47)}  ${ascii}`);
      }
      return lines.join('\n');
    }

    function isJSON(string) {
      try {
        return string.length <= shownCharactersMax && JSON.parse(string) instanceof Object;
      } catch {
        return false;
      }
    }

    // Indents the tokens as they are. Parsing and printing would round 64-bit numbers and drop duplicate keys.
    function indentJSON(string) {
      const tokens = string.match(/"(?:[^"\\]|\\.)*"|\{\}|\[\]|[{}[\],:]|[^\s{}[\],:]+/g);
      let depth = 0;
      const newline = (change) => '\n' + '  '.repeat(Math.min(depth += change, 32));
      return tokens.map((token, index) => {
        if (token === '{' || token === '[') return token + newline(1);
        if (token === '}' || token === ']') return newline(-1) + token;
        if (token === ',') return token + newline(0);
        if (token === ':') return ': ';
        return h(`span.${tokens[index + 1] === ':' ? 'key' : token[0] === '"' ? 'string' : 'literal'}`, text(token));
      });
    }

    function download(bytes, name) {
      const href = URL.createObjectURL(new Blob([bytes], { type: 'application/octet-stream' }));
      h('a', { href, download: name }).click();
      setTimeout(() => URL.revokeObjectURL(href), 10000);
    }

    // Shows a value in the format `wanted` if it has that format, and otherwise in the most readable one.
    export function valueView(item, wanted, choose) {
      const bytes = bytesOf(item);
      if (!bytes?.length) return empty(bytes ? 'The value is empty.' : 'No value.');
      const formats = [isJSON(item.value) && 'JSON', item.value && 'Text', 'Bytes'].filter(Boolean);
      const looksBinary = item.value?.includes('\0\0');
      const format = formats.includes(wanted) ? wanted : formats.at(looksBinary ? -1 : 0);
      const content = {
        JSON: () => indentJSON(item.value),
        Text: () => text(item.value.slice(0, shownCharactersMax)),
        Bytes: () => hexDump(bytes.subarray(0, shownBytesMax)),
      }[format]();
      const isCut = format === 'Bytes' ? bytes.length > shownBytesMax : item.value.length > shownCharactersMax;
      const tab = (name) => button(name, () => choose(name), { class: 'quiet', 'aria-pressed': `${name === format}` });
      return [
        h('div.row', formats.map(tab), h('small.grow', size(bytes.length)),
          button('Download', () => download(bytes, item.path?.split('/').pop() ?? 'value'), { class: 'quiet' })),
        h(format === 'Bytes' ? 'pre.value.bytes' : 'pre.value', { tabindex: 0 }, content),
        isCut && h('p.muted', 'Only the beginning is shown. Download the value to see all of it.'),
      ];
    }

    // A text area rewrites carriage returns and hides control characters, so `print` returns null for any value
    // that an encoding would not show faithfully.
    const encodings = {
      Text: { print: (bytes) => (decode(bytes)?.search(invisible) < 0 ? decode(bytes) : null), parse: encode },
      'Text with \\u{…} escapes': {
        print: (bytes) => decode(bytes)?.replaceAll('\\', '\\\\')
          .replace(invisible, (character) => `\\u{${character.codePointAt(0).toString(16)}}`),
        parse: (string) => encode(string.replace(/\\(?:\\|u\{([0-9a-f]{1,6})\})?/gi, (escape, digits) => {
          if (escape === '\\\\') return '\\';
          const code = parseInt(digits, 16);
          if (code < 0xd800 || (code > 0xdfff && code <= 0x10ffff)) return String.fromCodePoint(code);
          throw invalid('Write a backslash as \\\\, and a character by its code point, such as \\u{1b}.');
        })),
      },
      Hexadecimal: {
        print: hex,
        parse(string) {
          const digits = string.replace(/\s/g, '');
          if (digits.length % 2 || /[^0-9a-f]/i.test(digits)) throw invalid('Write two hexadecimal digits a byte.');
          return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
        },
      },
    };

    // Returns the form fields for editing a value, and a function that reads its bytes.
    export function valueEditor(initial) {
      const bytes = initial ?? new Uint8Array();
      const names = Object.keys(encodings);
      let current = names.find((name) => encodings[name].print(bytes) != null);
      const area = h('textarea', { rows: 8, spellcheck: 'false', autocapitalize: 'off' });
      area.value = encodings[current].print(bytes);
      const read = () => encodings[current].parse(area.value);
      const hint = h('small', { role: 'status' });
      function onchange({ target }) {
        try {
          const converted = encodings[target.value].print(read());
          if (converted == null) throw invalid('That encoding cannot show every byte of this value.');
          [area.value, current, hint.textContent] = [converted, target.value, ''];
        } catch (problem) {
          [target.value, hint.textContent] = [current, problem.message];
        }
      }
      const select = h('select', { onchange, 'aria-label': 'Encoding' },
        names.map((name) => h('option', { selected: name === current }, name)));
      return { fields: [field('Value', area), h('div.row', select, hint)], read };
    }

    // Returns [sign, line] pairs that turn one list of lines into the other, by their longest common subsequence.
    function compareLines(before, after) {
      const shorter = Math.min(before.length, after.length);
      let [head, tail] = [0, 0];
      while (head < shorter && before[head] === after[head]) head++;
      while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
      const [a, b] = [before, after].map((lines) => lines.slice(head, lines.length - tail));
      const width = b.length + 1;
      const common = a.length * b.length <= diffCellsMax && new Uint16Array((a.length + 1) * width);
      const at = (i, j) => (common ? common[i * width + j] : 0);
      for (let i = a.length - 1; common && i >= 0; i--) {
        for (let j = b.length - 1; j >= 0; j--) {
          common[i * width + j] = a[i] === b[j] ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1));
        }
      }
      const edits = before.slice(0, head).map((line) => [' ', line]);
      for (let i = 0, j = 0; i < a.length || j < b.length;) {
        if (a[i] === b[j]) {
          edits.push([' ', a[i++]]);
          j++;
        } else if (j === b.length || (i < a.length && at(i + 1, j) >= at(i, j + 1))) edits.push(['-', a[i++]]);
        else edits.push(['+', b[j++]]);
      }
      return edits.concat(before.slice(before.length - tail).map((line) => [' ', line]));
    }

    // Shows the changed lines between two values, with three lines of context.
    export function difference(before, after) {
      const items = [before, after];
      let texts = items.map((item) => item.value);
      if (items.some((item) => item.value_base64)) texts = items.map((item) => hexDump(bytesOf(item) ?? []));
      else if (texts.every(isJSON)) {
        const indented = texts.map((string) => h('pre', indentJSON(string)).textContent);
        if (indented[0] !== indented[1] && texts.join().search(invisible) < 0) texts = indented;
      }
      if (texts[0] === texts[1]) return h('p.muted', 'The values are the same.');
      const edits = compareLines(...texts.map((string) => string?.split('\n') ?? []));
      const isShown = (index) => edits.slice(Math.max(0, index - 3), index + 4).some(([sign]) => sign !== ' ');
      const lines = edits.flatMap((edit, index) => (isShown(index) ? [edit] : isShown(index - 1) ? [['⋯', '']] : []));
      const shown = lines.slice(0, diffLinesMax);
      const lengthMax = Math.max(200, Math.floor(shownCharactersMax / shown.length));
      return h('pre.value.diff', { tabindex: 0 },
        shown.map(([sign, line]) => h({ '+': 'ins', '-': 'del' }[sign] ?? 'span',
          `${sign} `, text(line.slice(0, lengthMax)), line.length > lengthMax && muted('…'))),
        lines.length > shown.length && muted(`and ${plural(lines.length - shown.length, 'more line')}`));
    }
    """#
