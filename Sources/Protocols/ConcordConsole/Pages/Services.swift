/// Services and their instances.
let servicesJS: StaticString = #"""
    import { segment, write } from './api.js';
    import { dialog } from './dialogs.js';
    import { address, badge, card, count, h, heading, leaseLink, link, searchBox, table, text } from './dom.js';
    import { action } from './session.js';
    import { Pager } from './view.js';

    function toggleDraining(url, { id, lease, draining }) {
      const verb = draining ? 'Resume' : 'Drain';
      dialog({
        title: [`${verb} `, text(id), '?'], action: verb,
        content: h('p', draining ? 'Clients find it again.' : 'It stays registered, but clients no longer find it.'),
        async submit() {
          await write('PUT', `${url}/${segment(id)}/drain`, { query: { lease }, json: { draining: !draining } });
          return draining ? 'Resumed' : 'Draining';
        },
      });
    }

    function servicePage(view, name) {
      const url = `v1/services/${segment(name)}`;
      const pager = new Pager(view);
      function row(instance) {
        const host = instance.address.includes(':') ? `[${instance.address}]` : instance.address;
        const labels = [...instance.tags, ...Object.entries(instance.metadata).map((entry) => entry.join('='))];
        return [
          text(instance.id), instance.draining ? badge('draining', 'warn') : badge('active', 'good'),
          h('code', text(`${host}:${instance.port}`)), text(instance.zone ?? '–'), instance.weight,
          labels.map((label) => [badge(text(label)), ' ']), leaseLink(instance.lease),
          action(instance.draining ? 'Resume' : 'Drain', ['services', 'write', view.subject],
            () => toggleDraining(url, instance)),
        ];
      }
      async function load() {
        const lists = await Promise.all([view.get(url), view.get(url, { draining: true })]);
        const all = lists.flatMap((list) => list.instances).sort((a, b) => (a.id < b.id ? -1 : 1));
        const [instances, controls] = pager.slice(all);
        const columns = ['Instance', 'State', 'Address', 'Zone', 'Weight', 'Tags and metadata', 'Lease', ''];
        return card(null, table(columns, instances.map(row), 'This service has no instances.'), controls);
      }
      view.watch('GET', url, { query: { watch: true } });
      return [heading([link('services', '', 'Services'), text(name)]), view.live(load)];
    }

    export function servicesPage(view) {
      if (view.subject !== '/') return servicePage(view, view.subject.slice(1));
      const term = view.parameters.get('search') ?? '';
      const pager = new Pager(view);
      async function load() {
        const { services } = await view.get('v1/services');
        const [shown, controls] = pager.slice(services.filter(({ name }) => name.includes(term)));
        const rows = shown.map(({ name, instances }) => [
          link('services', name),
          instances ? badge(`${count(instances)} active`, 'good') : badge('all draining', 'warn'),
        ]);
        const ifEmpty = term ? 'Nothing matches.' : 'No service is registered.';
        return card(null, table(['Service', 'Instances'], rows, ifEmpty), controls);
      }
      const filter = (search) => location.assign(address('services', '', search && { search }));
      return [heading(['Services'], searchBox('Search services', term, filter)), view.live(load)];
    }
    """#
