/// Leases and what they own.
let leasesJS: StaticString = #"""
    import { segment, write } from './api.js';
    import { dialog } from './dialogs.js';
    import {
      address, badge, card, duration, facts, h, heading, leaseLink, link, searchBox, table, text,
    } from './dom.js';
    import { action } from './session.js';
    import { Pager } from './view.js';

    // A lease's ID is the revision of its grant.
    const grantRevision = (lease) => String(BigInt(`0x${lease}`));

    // Describes the process of a lease or a lock's holder.
    export function owner({ process: { program, pid, user, host } = {}, ending }) {
      const name = [program, pid != null && `(pid ${pid})`].filter(Boolean).join(' ');
      const words = [name, [user, host].filter(Boolean).join('@')].filter(Boolean).join(' of ');
      return [words ? text(words) : '–', ending && [' ', badge('ending', 'warn')]];
    }

    // With `headers`, the eviction depends on a fencing token.
    export function evict(title, lease, headers) {
      dialog({
        title, action: 'Evict', isDestructive: true,
        content: h('p', 'The holder is told to stop at its next renewal. It keeps its locks, permits and nodes until it ',
          'has stopped or its lease expires, so no other job starts while it still works.'),
        async submit() {
          await write('POST', `v1/leases/${lease}/evict`, { headers });
          return 'Evicted';
        },
      });
    }

    function revoke(lease) {
      dialog({
        title: `Revoke lease ${lease}?`, action: 'Revoke', isDestructive: true,
        content: h('p', 'Its nodes are deleted, its locks are released and its service instances are removed. ',
          'Its process stops only at its next renewal, so its job may run beside the next one. Evict prevents that.'),
        async submit() {
          await write('DELETE', `v1/leases/${lease}`);
          location.hash = address('leases');
          return 'Revoked';
        },
      });
    }

    function leasePage(view, id) {
      async function load() {
        const lease = await view.get(`v1/leases/${segment(id)}`);
        // A member adds a grace period to the deadline, on which no holder can count.
        const remaining = Math.min(lease.remaining_ms, lease.ttl_ms);
        const instances = (lease.instances ?? []).map((one) => [link('services', one.service), text(one.id)]);
        const meter = h('meter', { value: remaining, max: lease.ttl_ms, 'aria-hidden': 'true' });
        const paths = (page, list) => table(['Path'], list.map((path) => [link(page, path)]), 'None.');
        return [
          card(null,
            h('div.row', h('h2', 'Lease'),
              action('Evict', ['leases', 'write'], () => evict(`Evict lease ${lease.lease}?`, lease.lease)),
              action('Revoke', ['leases', 'write'], () => revoke(lease.lease), { class: 'bad' })),
            facts({
              Process: owner(lease), TTL: duration(lease.ttl_ms), 'Granted at revision': grantRevision(lease.lease),
              'Expires in': [meter, ' ', duration(remaining)],
            })),
          card('Service instances', table(['Service', 'Instance'], instances, 'None.')),
          card('Ephemeral nodes', paths('tree', lease.nodes)),
          card('Locks held or awaited', paths('locks', lease.locks)),
        ];
      }
      return [heading([link('leases', '', 'Leases'), text(id)]), view.live(load)];
    }

    export function leasesPage(view) {
      if (view.subject !== '/') return leasePage(view, view.subject.slice(1));
      const pager = new Pager(view);
      async function load() {
        const listing = await pager.read('v1/leases', 'leases');
        const rows = listing.leases
          .map((one) => [leaseLink(one.lease), owner(one), duration(one.ttl_ms), grantRevision(one.lease)]);
        return card(null, table(['Lease', 'Process', 'TTL', 'Revision'], rows, 'There are no leases.'),
          listing.controls());
      }
      const open = (id) => location.assign(address('leases', id.trim() && id.trim().padStart(16, '0')));
      return [heading(['Leases'], searchBox('Go to a lease by its ID', '', open)), view.live(load)];
    }
    """#
