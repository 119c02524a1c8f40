/// The past versions of a node.
let historyJS: StaticString = #"""
    import { nodeURL } from './api.js';
    import { dialog, explain } from './dialogs.js';
    import { badge, button, card, h, muted, table, text, update } from './dom.js';
    import { createNode, editNode } from './editing.js';
    import { action } from './session.js';
    import { bytesOf, difference, preview } from './values.js';
    import { Pager } from './view.js';

    const eventsPerPage = 10;
    const timeFormat = new Intl.DateTimeFormat([], { dateStyle: 'medium', timeStyle: 'medium', hourCycle: 'h23' });
    const time = (event) => h('small', event.time_ms ? timeFormat.format(event.time_ms) : '–');

    function change(event) {
      if (event.type === 'put') return event.version === 1 ? badge('created', 'good') : badge('changed');
      const labels = { client: 'deleted', ttl: 'TTL expired', container: 'container emptied' };
      return badge(labels[event.cause] ?? event.cause.replace('_', ' '), 'bad');
    }

    async function showChange(view, event, older, node) {
      const body = h('div.stack', muted('Loading…'));
      const restore = event.type === 'put' && event.revision !== node?.revision
        && action('Restore this value…', ['kv', 'write', event.path], () => {
          element.close();
          if (node) editNode(node, bytesOf(event));
          else createNode(event.path, bytesOf(event));
        });
      const element = dialog({
        title: [text(event.path), ` at revision ${event.revision}`], content: [body, restore && h('div', restore)],
      });
      const previous = event.previous_revision;
      try {
        const before = !previous ? {} : older ?? await view.get(nodeURL(event.path), { revision: event.revision - 1 });
        update(body, card(previous ? `Compared with revision ${previous}` : 'First value', difference(before, event)));
      } catch (problem) {
        update(body, explain(problem), card('Value', difference({}, event)));
      }
    }

    // Returns a function that renders the history of the path, given the node that is there now.
    export function historyOf(view, path) {
      const pager = new Pager(view);
      let page, pageKey;
      return async (node) => {
        try {
          // A history is costly to read, and changes only with its node.
          const key = `${node?.revision} ${pager.cursor}`;
          if (key !== pageKey) {
            page = await pager.read(nodeURL(path), 'events', { history: true, limit: eventsPerPage });
            pageKey = key;
          }
        } catch (problem) {
          return problem.code !== 'not_found' && card('History', h('div', explain(problem)));
        }
        const rows = page.events.map((event, index, events) => [
          [event.revision, ' ', change(event)], time(event), event.type === 'put' && preview(event, 40),
          button('Compare', () => showChange(view, event, events[index + 1], node)),
        ]);
        const ifEmpty = page.next ? 'No changes in this part of the history.' : 'No changes in the retained history.';
        return card('History', table(['Revision', 'Time', 'Value', ''], rows, ifEmpty), page.controls());
      };
    }
    """#
