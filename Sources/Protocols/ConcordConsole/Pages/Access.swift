/// Tokens and roles.
let accessJS: StaticString = #"""
    import { invalid, segment, write } from './api.js';
    import { dialog } from './dialogs.js';
    import { card, count, duration, empty, field, h, heading, table, text } from './dom.js';
    import { action, session } from './session.js';
    import { Pager } from './view.js';

    const admin = ['auth', 'admin'];
    const input = (attributes) => h('input', { autocomplete: 'off', spellcheck: 'false', ...attributes });
    const tokenURL = (id) => `v1/auth/tokens/${segment(id)}`;
    const roleURL = (name) => `v1/auth/roles/${segment(name)}`;
    // A right that only etcd's Auth service can grant is shown in a form that the editor refuses.
    const rightText = ({ scope, level, prefix, key, range_end: end, write_only: isWriteOnly }) =>
      [scope, isWriteOnly ? 'write only' : key == null ? level : `${level} from ${key} to ${end}`, prefix]
        .filter((part) => part != null).join(':');

    // The browser chooses the secret, so that a retried request yields the same token.
    const newSecret = () => [...crypto.getRandomValues(new Uint8Array(32))]
      .map((byte) => byte.toString(16).padStart(2, '0')).join('');

    function reveal({ id, token }) {
      const value = input({ readonly: true, value: token, onfocus: (event) => event.target.select() });
      dialog({
        title: ['Token ', text(id)],
        content: [field('Access token', value), h('p', 'Copy it now. It cannot be shown again.')],
      });
    }

    function editToken(token) {
      const id = input({ name: 'id', required: true });
      const roles = input({ name: 'roles', required: true, value: token?.roles.join(', ') });
      const ttl = input({ name: 'ttl', placeholder: token ? 'unchanged' : 'never' });
      const rate = input({ name: 'rate', type: 'number', min: 0, value: token?.requests_per_second ?? 0 });
      dialog({
        title: token ? ['Edit token ', text(token.id)] : 'New token', action: token ? 'Save' : 'Create',
        content: [
          !token && field('ID', id), field('Roles, separated by commas', roles),
          field('Lifetime from now, such as 720h or never', ttl),
          field('Requests per second at each member; 0 for no limit', rate),
        ],
        async submit() {
          const json = {
            roles: roles.value.split(/[\s,]+/).filter(Boolean), ttl: ttl.value.trim() || undefined,
            requests_per_second: Number(rate.value),
          };
          if (token) await write('PATCH', tokenURL(token.id), { json });
          else reveal(await write('PUT', tokenURL(id.value.trim()), { json: { ...json, secret: newSecret() } }));
          return token ? 'Saved' : 'Created';
        },
      });
    }

    function rotate({ id }) {
      const overlap = input({ name: 'overlap', required: true, value: '24h' });
      dialog({
        title: ['Rotate token ', text(id)], action: 'Rotate',
        content: field('How long the old secret still works; 0s if it has leaked', overlap),
        async submit() {
          const json = { overlap: overlap.value.trim(), secret: newSecret() };
          reveal(await write('POST', `${tokenURL(id)}/rotate`, { json }));
          return 'Rotated';
        },
      });
    }

    function remove(verb, subject, url, consequence) {
      dialog({
        title: [`${verb} `, text(subject), '?'], action: verb, isDestructive: true, content: h('p', consequence),
        async submit() {
          await write('DELETE', url);
          return `${verb}d`;
        },
      });
    }

    function parseRight(line) {
      const [, keys, keysLevel, prefix] = line.match(/^(etcd|consul):(\w+):(.*)$/) ?? [];
      if (keys) return { scope: keys, level: keysLevel, prefix };
      const [, scope, level, path] = line.match(/^(\w+):(\w+)(?::(\/.*))?$/) ?? [];
      if (!scope) throw invalid(`"${line}" is neither SCOPE:LEVEL nor SCOPE:LEVEL:/PREFIX/.`);
      return { scope, level, prefix: path?.replace(/\/?$/, '/') };
    }

    function editRole(view, role) {
      const name = input({ name: 'name', required: true, value: role?.name });
      const rights = h('textarea', { rows: 6, spellcheck: 'false', placeholder: 'kv:write:/app/\nleases:write' },
        role?.rights.map(rightText).join('\n'));
      // The API's PUT replaces a role, which must not happen unnoticed under the label "Create".
      let mayExist = Boolean(role);
      name.oninput = () => { mayExist = false; };
      async function requireNew(url) {
        const found = await view.get(url).catch((problem) => {
          if (problem.status !== 404) throw problem;
        });
        if (found) throw invalid('A role of this name exists. Edit it, or choose another name.');
        mayExist = true;
      }
      dialog({
        title: role ? ['Edit role ', text(role.name)] : 'New role', action: role ? 'Save' : 'Create',
        content: [
          !role && field('Name', name), field('Rights, one a line', rights),
          h('p.muted', 'The levels are read, write and admin. The scopes kv, locks, services, topics, etcd and consul take a ',
            'prefix; leases, cluster, backups and auth take none.'),
        ],
        async submit() {
          const url = roleURL(name.value.trim());
          const json = { rights: rights.value.split('\n').map((line) => line.trim()).filter(Boolean).map(parseRight) };
          if (!mayExist) await requireNew(url);
          await write('PUT', url, { json });
          return role ? 'Saved' : 'Created';
        },
      });
    }

    function tokenRow(token) {
      const { id, roles, certificate, expires_in_ms: left, requests_per_second: rate } = token;
      const consequence = id === session.identity.id ? 'This is the token with which you are signed in.'
        : 'Its clients are refused from now on.';
      return [
        text(id), text(roles.join(', ')), certificate ? ['certificate ', text(certificate)] : 'secret',
        left == null ? 'never' : left > 0 ? `in ${duration(left)}` : 'expired', rate ? `${count(rate)}/s` : '–',
        h('div.row', action('Edit', admin, () => editToken(token)),
          !certificate && action('Rotate', admin, () => rotate(token)),
          action('Revoke', admin, () => remove('Revoke', `token ${id}`, tokenURL(id), consequence), { class: 'bad' })),
      ];
    }

    function roleRow(view, role) {
      const consequence = role.name === 'anonymous' ? 'Callers without a token lose these rights.'
        : 'A role can be deleted only if no token has it.';
      const drop = () => remove('Delete', `role ${role.name}`, roleURL(role.name), consequence);
      return [
        text(role.name), role.rights.map((right) => h('div', h('code', text(rightText(right))))),
        role.name === 'admin' ? 'built in' : h('div.row', action('Edit rights', admin, () => editRole(view, role)),
          action('Delete', admin, drop, { class: 'bad' })),
      ];
    }

    export function accessPage(view) {
      if (session.identity && !session.identity.enabled) {
        return [heading(['Access']), card(null, empty('Access control is off. ', h('code', 'concord token init'),
          ' turns it on, through the admin socket of a member.'))];
      }
      const pagers = { tokens: new Pager(view), roles: new Pager(view) };
      const read = (name) => pagers[name].read(`v1/auth/${name}`, name, { limit: null });
      async function load() {
        const [tokens, roles] = await Promise.all([read('tokens'), read('roles')]);
        const columns = ['Token', 'Roles', 'Proof', 'Expires', 'Rate', 'Actions'];
        return [
          card('Access tokens', table(columns, tokens.tokens.map(tokenRow), 'None.'), tokens.controls()),
          card('Roles', table(['Role', 'Rights', 'Actions'], roles.roles.map((role) => roleRow(view, role)), 'None.'),
            roles.controls()),
        ];
      }
      const controls = [action('New token', admin, () => editToken()), action('New role', admin, () => editRole(view))];
      return [heading(['Access'], controls), view.live(load, 2000)];
    }
    """#
