/// Signing in, and the rights that decide what the pages offer.
let sessionJS: StaticString = #"""
    import { invalid, request } from './api.js';
    import { dialog } from './dialogs.js';
    import { button, card, duration, empty, facts, field, h, link, table, text } from './dom.js';

    // What all pages know: who the user is, and the last seen status of this member and list of all members.
    export const session = { identity: null, status: null, members: [] };

    const levels = ['read', 'write', 'admin'];
    const covers = (prefix = '/', path) => `${path}/`.startsWith(prefix.endsWith('/') ? prefix : `${prefix}/`);

    // This only decides what to offer. The cluster checks every request itself.
    export const may = (scope, level, path = '/') => !session.identity?.enabled || session.identity.rights.some(
      (right) => right.scope === scope && levels.indexOf(right.level) >= levels.indexOf(level)
        && (['etcd', 'consul'].includes(scope) || covers(right.prefix, path))
        || ['etcd', 'consul'].includes(scope) && right.scope === 'auth' && right.level === 'admin');

    // A button that is disabled unless the user has the right [scope, level, path].
    export function action(label, right, onclick, attributes) {
      const disabled = !may(...right);
      const title = disabled && `Needs the right ${right.join(':')}`;
      return button(label, onclick, { disabled, title, ...attributes });
    }

    // Replaces a page that the user may not read with links to the parts that they may.
    export function restricted(page, scope) {
      const prefixes = session.identity.rights.filter((right) => right.scope === scope && right.prefix)
        .map((right) => right.prefix.replace(/\/$/, ''));
      if (prefixes.length) {
        return card('Your rights cover only these paths', table(['Path'], prefixes.map((path) => [link(page, path)])));
      }
      return card(null, empty(`This page needs the right ${scope}:read.`, h('br'), h('br'),
        button('Sign in with an access token', signIn, { class: 'primary' })));
    }

    // Signing in must work without a quorum, when the console is needed most.
    const query = { consistency: 'local', timeout: '2s' };

    export async function identify() {
      try {
        session.identity = await request('GET', 'v1/auth/whoami', { query });
      } catch (problem) {
        if (problem.status !== 401) throw problem;
        session.identity = { enabled: true, kind: 'anonymous', rights: [], problem };
      }
    }

    // The token stays in this tab's session storage. Unlike a cookie, no other page can make the browser send it.
    function setToken(token) {
      if (token) sessionStorage.setItem('token', token);
      else sessionStorage.removeItem('token');
      location.reload();
    }

    function signIn() {
      const input = h('input', { type: 'password', required: true, autocomplete: 'off', placeholder: 'concord_…' });
      dialog({
        title: 'Sign in', action: 'Sign in',
        content: [
          field('Access token', input),
          h('p.muted', 'An administrator creates one with ', h('code', 'concord token create'), '. ',
            isSecureContext ? 'It is kept for this tab only.' : 'This connection is not encrypted.'),
        ],
        async submit() {
          const token = input.value.trim();
          if (!/^[!-~]+$/.test(token)) throw invalid('A token consists of ASCII characters without spaces.');
          await request('GET', 'v1/auth/whoami', { query, token });
          setToken(token);
        },
      });
    }

    export function showAccount() {
      const { id, kind, roles, rights, expires_in_ms: expiry } = session.identity;
      if (!id) return signIn();
      dialog({
        title: ['Signed in as ', text(id)], action: kind === 'token' && 'Sign out', submit: () => setToken(null),
        content: [
          facts({ By: kind, Roles: text(roles.join(', ')), Expires: expiry ? `in ${duration(expiry)}` : 'never' }),
          card(null, table(['Scope', 'Level', 'Prefix'],
            rights.map((right) => [right.scope, right.level, text(right.prefix ?? '')]), 'No rights.')),
        ],
      });
    }

    // Links to the current page on another member.
    export const memberLink = ({ name, client_url: url }) =>
      (/^https?:\/\//.test(url) ? h('a', { href: `${url.replace(/\/$/, '')}/${location.hash}` }, name) : name);
    """#
