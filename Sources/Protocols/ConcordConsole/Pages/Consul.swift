/// The keys of Consul's clients. Consul's API has a port of its own, so the page uses the listing that an undo reads.
let consulJS: StaticString = #"""
    import { dialog } from './dialogs.js';
    import { address, badge, button, card, facts, h, heading, searchBox, table, text, update } from './dom.js';
    import { shown } from './etcd.js';
    import { session } from './session.js';
    import { valueView } from './values.js';
    import { Pager } from './view.js';

    const scope = 'consul:';
    const nameOf = ({ key, key_base64: base64 }) =>
      (key == null ? shown(atob(base64).slice(scope.length)) : text(key.slice(scope.length)));
    const encoded = ({ key, key_base64: base64 }) => (key == null
      ? Array.from(atob(base64), (byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`).join('')
      : encodeURIComponent(key));

    // A key comes first among those that begin with it, unless it has been deleted meanwhile.
    async function showKey(view, listed) {
      const [entry] = (await view.get(`v1/undo?prefix=${encoded(listed)}&values&limit=1`)).keys;
      if (!entry || encoded(entry) !== encoded(listed)) return view.refresh();
      const content = card();
      const show = (format) => update(content, valueView(entry, format, show));
      show();
      dialog({
        title: nameOf(entry),
        content: [card(null, facts({ Flags: entry.flags ?? '0', Created: entry.create_revision, Modified: entry.revision })), content],
      });
    }

    export function consulPage(view) {
      const own = session.identity?.rights?.find((right) => right.scope === 'consul');
      const prefix = view.parameters.get('prefix') ?? own?.prefix ?? '';
      const pager = new Pager(view);
      async function load() {
        const listing = await pager.read('v1/undo', 'keys', { prefix: scope + prefix });
        const rows = listing.keys.map((entry) => [
          h('code', nameOf(entry)), entry.flags ?? '0', entry.revision, entry.leased && badge('locked', 'accent'),
          button('View', () => showKey(view, entry).catch(view.refresh)),
        ]);
        return card(null, table(['Key', 'Flags', 'Revision', 'Session', ''], rows, 'No keys here.'), listing.controls());
      }
      return [
        heading(['Consul'], searchBox('Keys that begin with', prefix, (input) => location.assign(address('consul', '', { prefix: input })))),
        view.live(load, 2000),
      ];
    }
    """#
