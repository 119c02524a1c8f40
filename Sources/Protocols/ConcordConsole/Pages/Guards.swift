/// The guards that apply to a path.
let guardsJS: StaticString = #"""
    import { request, segment, write } from './api.js';
    import { dialog } from './dialogs.js';
    import { address, card, empty, field, h, heading, link, searchBox, table, text } from './dom.js';
    import { action, may } from './session.js';

    const guardURL = (path) => `v1/guards/${segment(path)}`;

    // Changing a guard takes the tokens of the guards that apply, so this holds their locks meanwhile.
    async function holding(guards, change) {
      if (!guards.length) return change({});
      const { lease } = await write('POST', 'v1/leases', { json: { ttl: '30s' } });
      try {
        const tokens = [];
        for (const lock of new Set(guards.map((guard) => guard.lock))) {
          const { token } = await request('POST', `v1/locks/${segment(lock)}`, { json: { lease } });
          tokens.push(`${token}; lock="${lock.split('/').map(encodeURIComponent).join('/')}"`);
        }
        return await change({ 'Concord-Fencing-Token': tokens.join(', ') });
      } finally {
        // If this fails, the lease expires.
        await write('DELETE', `v1/leases/${lease}`).catch(() => {});
      }
    }

    const note = (guards) => guards.length > 0
      && h('p.muted', 'The console takes the locks of the present guards for a moment, so they must be free.');

    function setGuard(path, guards, own) {
      const lock = h('input', { required: true, autocomplete: 'off', spellcheck: 'false', value: own?.lock ?? path });
      dialog({
        title: ['Guard ', text(path)], action: 'Save',
        content: [field('Only the holder of this lock may write at or below the path', lock), note(guards)],
        async submit() {
          await holding(guards, (headers) => write('PUT', guardURL(path), { headers, json: { lock: lock.value } }));
          return 'Guarded';
        },
      });
    }

    function removeGuard(path, guards) {
      dialog({
        title: ['Remove the guard of ', text(path), '?'], action: 'Remove', isDestructive: true,
        content: [h('p', 'A former holder of the lock can then write here again.'), note(guards)],
        async submit() {
          await holding(guards, (headers) => write('DELETE', guardURL(path), { headers }));
          return 'Removed';
        },
      });
    }

    export function guardsPage(view) {
      const path = view.subject;
      const search = searchBox('Guards of a /path', '', (input) => location.assign(address('guards', input)));
      if (path === '/') {
        const intro = 'A guard lets only the holder of a lock write at or below a path. Enter a path.';
        if (!may('kv', 'read', '/')) return [heading(['Guards'], search), card(null, empty(intro))];
        async function list() {
          const { guards, next } = await view.get('v1/guards');
          const rows = guards.map((guard) => [link('guards', guard.path), link('locks', guard.lock)]);
          return card(null, table(['Path', 'Lock'], rows, intro),
            next && h('p.muted', 'There are more, which "concord guards" lists.'));
        }
        return [heading(['Guards'], search), view.live(list, 2000)];
      }
      const paths = path.split('/').slice(1).map((_, index, names) => '/' + names.slice(0, index + 1).join('/'))
        .filter((one) => may('kv', 'read', one));
      const read = (one) => view.get(guardURL(one)).catch((problem) => {
        if (problem.status !== 404) throw problem;
      });
      async function load() {
        const guards = (await Promise.all(paths.map(read))).filter(Boolean);
        const own = guards.find((guard) => guard.path === path);
        const right = ['kv', 'admin', path];
        const rows = guards.map((guard) => [link('guards', guard.path), link('locks', guard.lock)]);
        return card(null,
          h('div.row', h('h2', 'At and above this path'),
            action(own ? 'Change guard' : 'Set guard', right, () => setGuard(path, guards, own)),
            own && action('Remove guard', right, () => removeGuard(path, guards), { class: 'bad' })),
          table(['Path', 'Lock'], rows, 'No guard applies.'));
      }
      return [heading([link('guards', '', 'Guards'), text(path.slice(1))], search), view.live(load, 2000)];
    }
    """#
