/// The entry point: routing, the connection indicator and keyboard shortcuts.
let mainJS: StaticString = #"""
    import { accessPage } from './access.js';
    import { invalid, request, sleep } from './api.js';
    import { clusterPage } from './cluster.js';
    import { consulPage } from './consul.js';
    import { dialog, explain } from './dialogs.js';
    import { address, badge, card, h, notice, table, text, update } from './dom.js';
    import { etcdPage } from './etcd.js';
    import { guardsPage } from './guards.js';
    import { leasesPage } from './leases.js';
    import { locksPage } from './locks.js';
    import { schedulesPage } from './schedules.js';
    import { servicesPage } from './services.js';
    import { identify, may, memberLink, restricted, session, showAccount } from './session.js';
    import { topicsPage } from './topics.js';
    import { treePage } from './tree.js';
    import { usagePage } from './usage.js';
    import { View } from './view.js';

    const pages = [
      { name: 'cluster', title: 'Cluster', scope: 'cluster', show: clusterPage },
      { name: 'tree', title: 'Tree', scope: 'kv', show: treePage },
      { name: 'locks', title: 'Locks', scope: 'locks', show: locksPage },
      { name: 'leases', title: 'Leases', scope: 'leases', show: leasesPage },
      { name: 'services', title: 'Services', scope: 'services', show: servicesPage },
      { name: 'topics', title: 'Topics', scope: 'topics', show: topicsPage },
      { name: 'guards', title: 'Guards', scope: 'kv', show: guardsPage },
      { name: 'access', title: 'Access', scope: 'auth', show: accessPage },
      { name: 'etcd', title: 'etcd', scope: 'etcd', show: etcdPage },
      { name: 'consul', title: 'Consul', scope: 'consul', show: consulPage },
      { name: 'schedules', title: 'Schedules', scope: 'locks', show: schedulesPage },
      { name: 'usage', title: 'Usage', scope: 'cluster', show: usagePage },
    ];
    const find = (selector) => document.querySelector(selector);
    const main = find('main');
    let view;

    // Shows the page named by an address such as #/tree/config/db?search=port.
    function route() {
      view?.close();
      const [, name, path, query] = location.hash.match(/^#?\/?([^/?]*)\/?([^?]*?)\/?(\?.*)?$/);
      const page = pages.find((page) => page.name === name)
        ?? pages.find((page) => session.identity?.rights.some((right) => right.scope === page.scope)) ?? pages[0];
      document.title = `${page.title} · Concord`;
      update(find('#navigation'), pages.map((other) =>
        h('a', { href: address(other.name), 'aria-current': other === page && 'page' }, other.title)));
      main.replaceChildren();
      try {
        view = new View('/' + decodeURIComponent(path), new URLSearchParams(query));
        update(main, may(page.scope, 'read', view.subject) ? page.show(view)
          : [h('h1', page.title), restricted(page.name, page.scope)]);
      } catch (problem) {
        update(main, explain(problem instanceof URIError ? invalid('The address has a stray % sign.') : problem));
      }
      main.focus({ preventScroll: true });
      scrollTo(0, 0);
    }

    async function checkMember(isThorough) {
      if (may('cluster', 'read') && session.identity) session.status = await request('GET', 'v1/status');
      if (!session.status?.ready || !may('cluster', 'read')) await request('GET', 'readyz');
      if (isThorough && may('cluster', 'read')) session.members = (await request('GET', 'v1/cluster')).members;
    }

    async function checkIdentity() {
      const rights = () => JSON.stringify(session.identity?.rights);
      const before = rights();
      if (!session.identity?.problem) await identify();
      find('#account').hidden = !session.identity.enabled;
      update(find('#account'), session.identity.id ?? 'Sign in');
      if (rights() !== before) route();
    }

    function showConnection(problem) {
      const state = !problem ? ['Live', 'good'] : problem.status ? ['Not ready', 'warn'] : ['Offline', 'bad'];
      update(find('#connection'), badge([session.status && `${session.status.name} · `, state[0]], state[1]));
      const others = session.members.filter((member) => member.id !== session.status?.member);
      update(find('#outage'), session.identity?.problem && explain(session.identity.problem),
        problem && notice(state[1], problem.title, text(problem.message), [
          'The console keeps trying.',
          others.map((member, index) => [index ? ' or ' : ' You can also try member ', memberLink(member)]),
        ]));
    }

    async function monitor() {
      for (let round = 0; ; round++) {
        if (!document.hidden || !view) {
          const isThorough = round % 5 === 0 || !session.identity;
          try {
            if (isThorough) await checkIdentity();
            await checkMember(isThorough);
            showConnection();
          } catch (problem) {
            if (problem.isDenial) round = -1;
            showConnection(problem);
          }
          if (!view) route();
        }
        await sleep(1000);
      }
    }

    function showShortcuts() {
      const keys = [
        ['1 … 9', 'Go to one of the first nine pages'], ['/', 'Search'], ['j k', 'Next and previous row'], ['Enter', 'Open the row'],
        ['u', 'Up one level'], ['e', 'Edit the node'], ['n', 'New node or message'], ['Ctrl+Enter', 'Submit a form'],
        ['Esc', 'Close a form'],
      ];
      const rows = keys.map(([key, effect]) => [h('kbd', key), effect]);
      dialog({ title: 'Keyboard shortcuts', content: card(null, table(['Key', 'Action'], rows)) });
    }

    function moveFocus(step) {
      const rows = [...main.querySelectorAll('td:first-child a')];
      rows[Math.max(0, rows.indexOf(document.activeElement) + step)]?.focus();
    }

    const shortcuts = {
      '/': () => find('[type=search]')?.select(),
      '?': showShortcuts,
      j: () => moveFocus(1),
      k: () => moveFocus(-1),
      u: () => find('h1 a:last-of-type')?.click(),
      e: () => find('[aria-keyshortcuts=e]')?.click(),
      n: () => find('[aria-keyshortcuts=n]')?.click(),
      ...Object.fromEntries(pages.map((page, index) => [index + 1, () => location.assign(address(page.name))])),
    };

    addEventListener('keydown', (event) => {
      if (event.ctrlKey || event.metaKey || event.altKey || find('dialog')) return;
      if (event.key === 'Escape') main.focus({ preventScroll: true });
      if (event.target.matches('input') || !shortcuts[event.key]) return;
      event.preventDefault();
      shortcuts[event.key]();
    });

    find('#unloaded').remove();
    const root = document.documentElement;
    root.dataset.theme = localStorage.getItem('theme') ?? '';
    find('#theme').onclick = () => {
      const opposite = matchMedia('(prefers-color-scheme: dark)').matches ? 'light' : 'dark';
      // Switching back follows the system again.
      root.dataset.theme = root.dataset.theme === opposite ? '' : opposite;
      localStorage.setItem('theme', root.dataset.theme);
    };
    find('#shortcuts').onclick = showShortcuts;
    find('#account').onclick = showAccount;
    addEventListener('hashchange', route);
    monitor();
    """#
