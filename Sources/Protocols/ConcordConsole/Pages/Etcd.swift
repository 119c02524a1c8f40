/// The keys of etcd's clients, through etcd's JSON gateway.
let etcdJS: StaticString = #"""
    import { request } from './api.js';
    import { dialog } from './dialogs.js';
    import { address, button, card, count, empty, facts, h, heading, searchBox, table, text, update } from './dom.js';
    import { session } from './session.js';
    import { valueView } from './values.js';
    import { Pager, pageLength } from './view.js';

    // A key is held as a string with one character for each byte.
    const bytes = (binary) => Uint8Array.from(binary, (character) => character.charCodeAt(0));
    const binaryOf = (string) => Array.from(new TextEncoder().encode(string), (byte) => String.fromCharCode(byte)).join('');
    const hexadecimal = (lease) => BigInt(lease).toString(16);

    function decoded(binary) {
      try {
        return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes(binary));
      } catch {
        return null;
      }
    }

    export const shown = (binary) => text(decoded(binary)
      ?? binary.replace(/[^ -[\]-~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`));

    function rangeOf(prefix) {
      const stem = prefix.replace(/\xff+$/, '');
      const end = stem ? stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1) : '\0';
      return { key: btoa(prefix || '\0'), range_end: btoa(end) };
    }

    const read = (view, json) => request('POST', 'v3/kv/range', { json, signal: view.signal });

    async function showKey(view, key) {
      const [entry] = (await read(view, { key })).kvs ?? [];
      if (!entry) return view.refresh();
      const value = decoded(atob(entry.value ?? ''));
      const content = card();
      const show = (format) => update(content, valueView(value == null ? { value_base64: entry.value } : { value }, format, show));
      show();
      dialog({
        title: shown(atob(key)),
        content: [card(null, facts({ Version: entry.version, Created: entry.create_revision, Modified: entry.mod_revision })), content],
      });
    }

    // Lists names only, since a hundred values may have 150 MiB.
    export function etcdPage(view) {
      const own = session.identity?.rights?.find((right) => right.scope === 'etcd' && right.prefix != null);
      const prefix = view.parameters.get('prefix') ?? own?.prefix ?? '';
      const range = rangeOf(binaryOf(prefix));
      const pager = new Pager({
        refresh: view.refresh,
        async get(_, { next }) {
          const { kvs = [], more, count: left = 0 } = await read(view, { ...range, key: next ?? range.key, limit: pageLength, keys_only: true });
          return { kvs, left, next: more && btoa(atob(kvs.at(-1).key) + '\0') };
        },
      });
      async function load() {
        let listing;
        try {
          listing = await pager.read(null, 'kvs');
        } catch (problem) {
          if (problem.status !== 404) throw problem;
          return card(null, empty('This member serves no etcd clients. Start it with ', h('code', '--etcd'), '.'));
        }
        const rows = listing.kvs.map((entry) => [
          h('code', shown(atob(entry.key))), entry.version, entry.mod_revision, entry.lease && h('code', hexadecimal(entry.lease)),
          button('View', () => showKey(view, entry.key).catch(view.refresh)),
        ]);
        return card(listing.isFirst && `${count(Number(listing.left))} with this prefix`,
          table(['Key', 'Version', 'Revision', 'Lease', ''], rows, 'No keys here.'), listing.controls());
      }
      return [
        heading(['etcd'], searchBox('Keys that begin with', prefix, (input) => location.assign(address('etcd', '', { prefix: input })))),
        view.live(load, 2000),
      ];
    }
    """#
