/// Builds and updates elements. No string is ever parsed as HTML.
let domJS: StaticString = #"""
    const present = (children) => children.flat(Infinity).filter((child) => child || child === 0);

    // Creates an element from 'tag.class.class', optional attributes and children. Strings become text nodes.
    export function h(selector, ...children) {
      const [tag, ...classes] = selector.split('.');
      const element = tag === 'svg' || tag === 'path'
        ? document.createElementNS('http://www.w3.org/2000/svg', tag) : document.createElement(tag);
      element.classList.add(...classes.filter(Boolean));
      const attributes = children[0]?.constructor === Object ? children.shift() : {};
      for (const [name, value] of Object.entries(attributes)) {
        if (name.startsWith('on')) element[name] = value;
        else if (value !== false && value != null) element.setAttribute(name, value === true ? '' : value);
      }
      for (const child of present(children)) element.append(child);
      return element;
    }

    // Replaces the children but keeps matching elements, so that focus, selection and scrolling survive.
    export function update(parent, ...children) {
      const old = [...parent.childNodes];
      const fresh = [...h('div', children).childNodes];
      fresh.forEach((node, index) => (old[index] ? merge(old[index], node) : parent.append(node)));
      for (const node of old.slice(fresh.length)) node.remove();
    }

    function merge(old, fresh) {
      if (old.nodeName !== fresh.nodeName) return old.replaceWith(fresh);
      if (old.nodeType === Node.TEXT_NODE) {
        if (old.data !== fresh.data) old.data = fresh.data;
        return;
      }
      for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
      for (const { name, value } of fresh.attributes) {
        if (old.getAttribute(name) !== value) old.setAttribute(name, value);
      }
      old.onclick = fresh.onclick;
      update(old, [...fresh.childNodes]);
    }

    // Characters that are invisible or reorder their neighbours. Tabs and line feeds are shown as they are.
    export const invisible = /((?![\t\n])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}])/gu;
    const codePoint = (character) => 'U+' + character.codePointAt(0).toString(16).toUpperCase().padStart(4, '0');

    // Shows stored text, isolated from the direction of its surroundings and with invisible characters named.
    export const text = (string) => h('bdi', { dir: 'ltr' }, String(string).split(invisible)
      .map((part, index) => (index % 2 ? h('span.escape', codePoint(part)) : part)));

    export function address(page, subject = '', parameters = {}) {
      const query = String(new URLSearchParams(parameters));
      const path = subject.replace(/^\//, '').split('/').map(encodeURIComponent).join('/');
      return `#/${page}${path && '/' + path}${query && '?' + query}`;
    }

    export const link = (page, subject, label = subject) => h('a', { href: address(page, subject) }, text(label));
    export const leaseLink = (lease) => h('a', { href: address('leases', lease) }, h('code', lease));
    export const muted = (...content) => h('span.muted', content);
    export const badge = (label, tone = '') => h(`span.badge.${tone}`, label);
    export const empty = (...content) => h('p.empty', content);
    export const card = (title, ...content) => h('section.card', title && h('h2', title), content);
    export const field = (label, control) => h('label.field', h('small', label), control);
    export const button = (label, onclick, attributes) =>
      h('button', { type: 'button', onclick, ...attributes }, label);
    export const heading = (parts, ...controls) =>
      h('div.row', h('h1', parts.map((part, index) => [index > 0 && muted('/'), part])), controls);
    export const facts = (entries) => h('dl', Object.entries(entries)
      .map(([name, value]) => value != null && h('div', h('dt', name), h('dd', value))));
    export const notice = (tone, title, ...lines) =>
      h(`div.notice.${tone}`, { role: 'alert' }, h('strong', title), lines.map((line) => line && h('p', line)));

    // On a phone, the rows of a table with more than three columns turn into labelled blocks.
    export function table(columns, rows, ifEmpty) {
      if (!rows.length) return empty(ifEmpty);
      const cell = (content, index) => h('td', { 'data-label': columns[index] }, content);
      return h('div.scroll', h(columns.length > 3 ? 'table.wide' : 'table',
        h('thead', h('tr', columns.map((name) => h('th', { scope: 'col' }, name)))),
        h('tbody', rows.map((row) => h('tr', row.map(cell))))));
    }

    export function searchBox(label, value, submit) {
      const input = h('input', { type: 'search', placeholder: label, 'aria-label': label, value });
      const onsubmit = (event) => {
        event.preventDefault();
        submit(input.value);
      };
      return h('form.row', { role: 'search', onsubmit }, input);
    }

    export const count = (number) => number.toLocaleString('en');
    export const plural = (number, noun) => `${count(number)} ${noun}${number === 1 ? '' : 's'}`;
    export const rounded = (number) => count(Number(number.toPrecision(3)));

    export function size(bytes) {
      const power = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));
      return power ? `${rounded(bytes / 1024 ** power)} ${' KMGT'[power]}iB` : plural(bytes, 'byte');
    }

    export function duration(milliseconds) {
      const units = [[864e5, 'd'], [36e5, 'h'], [6e4, 'min'], [1e3, 's']];
      const [length, unit] = units.find(([length]) => milliseconds >= length) ?? [1, 'ms'];
      return `${rounded(milliseconds / length)} ${unit}`;
    }
    """#
