/// Locks with their holders, fencing tokens and queues.
let locksJS: StaticString = #"""
    import { segment, write } from './api.js';
    import { dialog } from './dialogs.js';
    import {
      address, badge, card, count, empty, facts, h, heading, leaseLink, link, searchBox, table, text,
    } from './dom.js';
    import { evict, owner } from './leases.js';
    import { action } from './session.js';
    import { preview } from './values.js';
    import { Pager } from './view.js';

    function release({ path, holder: { lease, token } }) {
      dialog({
        title: ['Release ', text(path), '?'], action: 'Release', isDestructive: true,
        content: h('p', `The next waiter gets the lock, and writes with fencing token ${token} are refused. `,
          'The holder stops only at its next renewal, so both jobs may run at once until then. Evict prevents that.'),
        async submit() {
          await write('DELETE', `v1/locks/${segment(path)}`, { query: { lease, token } });
          return 'Released';
        },
      });
    }

    function evictHolder({ path, holder: { lease, token } }) {
      const lock = path.split('/').map(encodeURIComponent).join('/');
      evict(['Evict the holder of ', text(path), '?'], lease, { 'Concord-Fencing-Token': `${token}; lock="${lock}"` });
    }

    const since = ({ since_ms: time }) => (time ? new Date(time).toLocaleString() : '–');

    function details(lock) {
      const { holder, queue, waiting } = lock;
      return [
        card(null,
          h('div.row', h('h2', 'Holder'),
            action('Evict', ['leases', 'write'], () => evictHolder(lock)),
            action('Release', ['locks', 'write', lock.path], () => release(lock), { class: 'bad' })),
          facts({
            Process: owner(holder), Since: since(holder), Lease: leaseLink(holder.lease),
            'Fencing token': holder.token, Value: preview(holder),
          })),
        card(['Queue ', badge(count(waiting))],
          table(['Lease', 'Place'], queue.map((lease, index) => [leaseLink(lease), index + 1]), 'Nobody is waiting.'),
          waiting > queue.length && h('p.muted', `and ${count(waiting - queue.length)} more`)),
      ];
    }

    // Shows the lock at the path, if it is held, and the locks below it.
    export function locksPage(view) {
      const path = view.subject;
      const pager = new Pager(view);
      async function load() {
        const listing = await pager.read('v1/locks', 'locks', { prefix: path });
        const held = listing.locks.filter((lock) => lock.holder);
        if (!held.length && listing.isFirst) {
          return card(null, empty(path === '/' ? 'No lock is held.' : 'No lock is held at or below this path.'));
        }
        const own = held.find((lock) => lock.path === path);
        const rows = held.filter((lock) => lock !== own).map(({ path, holder, waiting }) => [
          link('locks', path), owner(holder), since(holder), preview(holder), leaseLink(holder.lease), holder.token,
          waiting ? badge(`${count(waiting)} waiting`, 'warn') : '–',
        ]);
        const columns = ['Lock', 'Process', 'Since', 'Value', 'Lease', 'Fencing token', 'Queue'];
        const list = table(columns, rows, 'No more locks.');
        return [own && details(own), (!own || rows.length > 0) && card(own && 'Locks below', list, listing.controls())];
      }
      const search = searchBox('Locks at or below a /path', '', (input) => location.assign(address('locks', input)));
      const crumbs = path === '/' ? ['Locks'] : [link('locks', '', 'Locks'), text(path.slice(1))];
      return [heading(crumbs, search), view.live(load)];
    }
    """#
