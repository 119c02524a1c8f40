/// Browses and searches the tree.
let treeJS: StaticString = #"""
    import { nodeURL } from './api.js';
    import { explain } from './dialogs.js';
    import {
      address, badge, button, card, count, duration, empty, facts, h, heading, leaseLink, link, muted, plural,
      searchBox, table, text, update,
    } from './dom.js';
    import { createNode, deleteNode, editNode } from './editing.js';
    import { historyOf } from './history.js';
    import { action } from './session.js';
    import { preview, valueView } from './values.js';
    import { Pager, pageLength } from './view.js';

    // A listing with more than this is reloaded without its values.
    const previewedCharactersMax = 256 * 1024;

    export function treePage(view) {
      const path = view.subject;
      const term = view.parameters.get('search');
      const names = path.split('/').filter(Boolean);
      const crumbs = ['Tree', ...names].map((name, depth) =>
        (depth < names.length || term ? link('tree', names.slice(0, depth).join('/'), name) : text(name)));
      const search = searchBox('Search, or go to a /path', term, (input) => {
        location.hash = input.startsWith('/') ? address('tree', input)
          : address('tree', path, input && { search: input });
      });
      const create = action('New node', ['kv', 'write', path], () => createNode(path.replace(/\/?$/, '/')),
        { 'aria-keyshortcuts': 'n' });
      return [heading(crumbs, search, create), term ? results(view, path, term) : browser(view, path)];
    }

    function childrenCard(node, listing) {
      const rows = listing.nodes.map((child) => [
        [link('tree', child.path, child.path.split('/').pop()), child.lease && [' ', badge('ephemeral')]],
        'value' in child || child.value_base64 ? preview(child, 40) : muted('…'),
        child.children_count ? count(child.children_count) : muted('–'),
      ]);
      const age = !listing.isFirst && h('small', ` as of revision ${listing.revision}`);
      return card(['Children ', badge(count(node.children_count)), age],
        table(['Name', 'Value', 'Children'], rows, 'The tree is empty.'), listing.controls(node.children_count));
    }

    // Returns a function that reads the current page of children.
    function childrenOf(view, url) {
      const pager = new Pager(view);
      let [values, listing, cursor] = [true];
      return async function read() {
        // A cursor fixes the revision, so only the first page can change.
        if (cursor && cursor === pager.cursor) return listing;
        [cursor, listing] = [pager.cursor, await pager.read(url, 'nodes', { children: true, values })];
        const total = listing.nodes.reduce((sum, node) => sum + (node.value ?? node.value_base64 ?? '').length, 0);
        if (!listing.isFirst || total <= previewedCharactersMax) return listing;
        values = false;
        return read();
      };
    }

    function browser(view, path) {
      const [url, right] = [nodeURL(path), ['kv', 'write', path]];
      const children = childrenOf(view, url);
      const history = historyOf(view, path);
      const orMissing = (problem) => {
        if (problem.code !== 'not_found') throw problem;
      };
      let format;
      const choose = (name) => {
        format = name;
        view.refresh();
      };

      const nodeCard = (node) => card(null,
        h('div.row', h('h2', 'Value'),
          action('Edit', right, () => editNode(node), { class: 'primary', 'aria-keyshortcuts': 'e' }),
          action('Delete', right, () => deleteNode(node), { class: 'bad' })),
        valueView(node, format, choose),
        facts({
          Revision: node.revision, 'Created at revision': node.create_revision, Version: node.version, Kind: node.kind,
          [node.kind === 'ttl' ? 'TTL' : 'Removal delay']: node.ttl_ms ? duration(node.ttl_ms) : null,
          Lease: node.lease && leaseLink(node.lease),
        }));

      async function load() {
        const [node, listing] = await Promise.all([view.get(url).catch(orMissing), children().catch(orMissing)]);
        if (path === '/') return childrenCard(node, listing);
        if (!node || !listing) {
          const create = action('Create it', right, () => createNode(path));
          return [card(null, empty('There is no node at this path. ', create)), await history(null)];
        }
        const details = h('div.stack', nodeCard(node), await history(node));
        return listing.nodes.length ? h('div.split', childrenCard(node, listing), details) : details;
      }

      const watches = ['node', 'children'].map((scope) => ({ id: scope, path, scope, values: false }));
      view.watch('POST', 'v1/watch', { json: { watches } });
      return view.live(load);
    }

    // The API has no search, so this reads the subtree page by page and pauses after each screenful of matches.
    function results(view, path, term) {
      const element = h('div.stack');
      const values = view.parameters.has('values');
      const contains = (string) => string?.toLowerCase().includes(term.toLowerCase());
      const isMatch = (node) => contains(node.path.slice(path.length)) || contains(node.value);
      const toggle = h('a', { href: address('tree', path, { search: term, ...(!values && { values: 1 }) }) },
        values ? 'Search paths only' : 'Search values too');
      let [matches, skipped, scanned, next, isDone, isRunning] = [[], 0, 0, undefined, false, false];

      function show(problem) {
        const rows = matches.slice(0, pageLength)
          .map((node) => [link('tree', node.path), values ? preview(node) : node.revision]);
        const hasMore = !isRunning && !problem && (!isDone || matches.length > pageLength);
        update(element, card(null,
          h('div.row', h('h2', `${count(skipped + matches.length)} found `,
            h('small', `in ${isDone ? '' : 'the first '}${plural(scanned, 'node')}`)), toggle.cloneNode(true)),
          table(['Path', values ? 'Value' : 'Revision'], rows, isDone ? 'Nothing matches.' : 'No match so far.'),
          hasMore && h('div.row.end', button('Next', () => {
            skipped += matches.splice(0, pageLength).length;
            scan();
          }))), problem && [explain(problem), problem.isTransient && h('div', button('Continue', scan))]);
      }

      async function scan() {
        let problem;
        isRunning = true;
        try {
          while (!isDone && matches.length < pageLength) {
            show();
            const page = await view.get(nodeURL(path), { children: true, recursive: true, values, next });
            matches.push(...page.nodes.filter(isMatch));
            [scanned, next, isDone] = [scanned + page.nodes.length, page.next, !page.next];
          }
        } catch (error) {
          problem = error;
        }
        isRunning = false;
        show(problem);
      }

      scan();
      return element;
    }
    """#
