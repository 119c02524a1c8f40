/// Services, their instances, and the machines with agents.
let servicesJS: StaticString = #"""
    import { segment, write } from './api.js';
    import { dialog } from './dialogs.js';
    import {
      address, badge, card, count, h, heading, leaseLink, link, muted, notice, searchBox, table, text,
    } from './dom.js';
    import { action } from './session.js';
    import { Pager } from './view.js';

    const changesShown = 20;
    const machinesShown = 100;
    const tones = { passing: 'good', warning: 'warn', unreachable: 'bad', failing: 'bad' };
    const timeFormat = new Intl.DateTimeFormat([], { dateStyle: 'medium', timeStyle: 'medium', hourCycle: 'h23' });
    const time = (milliseconds) => (milliseconds ? timeFormat.format(milliseconds) : '–');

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

    function remove(url, { id }) {
      dialog({
        title: ['Remove ', text(id), '?'], action: 'Remove', isDestructive: true,
        content: h('p', 'Its checks are removed too, and nothing registers it again.'),
        async submit() {
          await write('DELETE', `${url}/${segment(id)}`, { query: { lease: 'none' } });
          return 'Removed';
        },
      });
    }

    function state({ draining, listed, panic }) {
      if (draining) return badge('draining', 'warn');
      if (panic) return badge('panic', 'warn');
      return listed === false ? badge('unhealthy', 'bad') : badge('active', 'good');
    }

    const because = (reason) => reason && muted(': ', text(reason));
    const outcome = (name, status, reason) => [badge(status, tones[status]), ' ', text(name), because(reason)];

    const checkLine = ({ name, status, reason, target, kind, since_ms: since }) => h('div',
      outcome(name, status, reason), h('div', h('small', text(target ?? kind), ` · since ${time(since)}`)));

    function changesCard({ changes }) {
      const rows = changes.map((one) => [
        text(one.instance),
        one.change === 'status' ? outcome(one.check, one.status, one.reason) : [one.change, because(one.reason)],
        time(one.time_ms), one.revision,
      ]);
      const columns = ['Instance', 'Change', 'Time', 'Revision'];
      return card('Recent changes', table(columns, rows, 'No changes in the retained history.'));
    }

    function servicePage(view, name) {
      const url = `v1/services/${segment(name)}`;
      const pager = new Pager(view);
      const right = ['services', 'write', view.subject];
      function row(instance) {
        const host = instance.address.includes(':') ? `[${instance.address}]` : instance.address;
        const labels = [...instance.tags, ...Object.entries(instance.metadata).map((entry) => entry.join('='))];
        const isPermanent = instance.lease === 'none';
        return [
          text(instance.id), state(instance), instance.checks?.map(checkLine) ?? '–',
          [h('code', `${host}:${instance.port}`), instance.machine && h('div', h('small', text(instance.machine)))],
          text(instance.zone ?? '–'), instance.weight,
          labels.map((label) => [badge(text(label)), ' ']), isPermanent ? 'permanent' : leaseLink(instance.lease),
          [
            action(instance.draining ? 'Resume' : 'Drain', right, () => toggleDraining(url, instance)), ' ',
            isPermanent && action('Remove', right, () => remove(url, instance)),
          ],
        ];
      }
      let history, historyKey;
      async function load() {
        const { instances: all } = await view.get(url, { all: true });
        // The history is costly to read, and changes only with the instances.
        const key = all.map(({ revision }) => revision).join();
        if (key !== historyKey) history = await view.get(url, { changes: true, limit: changesShown });
        historyKey = key;
        const [instances, controls] = pager.slice(all);
        const columns = ['Instance', 'State', 'Checks', 'Address', 'Zone', 'Weight', 'Tags and metadata', 'Lease', ''];
        return [
          all.some(({ panic }) => panic) && notice('warn', 'This service is in panic',
            'Most machines have fallen silent at once, so their instances stay listed for up to an hour.'),
          card(null, table(columns, instances.map(row), 'This service has no instances.'), controls),
          changesCard(history),
        ];
      }
      view.watch('GET', url, { query: { watch: true, all: true } });
      return [heading([link('services', '', 'Services'), text(name)]), view.live(load)];
    }

    const summary = ({ instances, unhealthy, panic }) => [
      instances > 0 && badge(`${count(instances)} active`, 'good'),
      unhealthy > 0 && badge(`${count(unhealthy)} unhealthy`, 'bad'),
      panic && badge('panic', 'warn'),
      !instances && !unhealthy && badge('all draining', 'warn'),
    ].map((part) => part && [part, ' ']);

    // Silent machines come first, because a fleet does not fit on the page.
    function machinesCard(all) {
      const rank = ({ status, agent }) => (status !== 'alive' ? 0 : agent?.faults.length ? 1 : 2);
      const shown = all.toSorted((a, b) => rank(a) - rank(b)).slice(0, machinesShown);
      const rows = shown.map(({ name, address: host, status, departure, since_ms: since, instances, agent }) => [
        text(name), badge(departure ?? status, departure ? 'warn' : status === 'alive' ? 'good' : 'bad'),
        time(since), h('code', host), count(instances), text(agent?.build ?? ''), text(agent?.faults.join('; ') ?? ''),
      ]);
      const rest = all.length > shown.length && h('p', muted(`${count(all.length - shown.length)} more; search by name.`));
      const columns = ['Machine', 'Agent', 'Since', 'Address', 'Instances', 'Build', 'Faults'];
      return card('Machines', table(columns, rows, ''), rest);
    }

    export function servicesPage(view) {
      if (view.subject !== '/') return servicePage(view, view.subject.slice(1));
      const term = view.parameters.get('search') ?? '';
      const pager = new Pager(view);
      async function load() {
        const { services } = await view.get('v1/services');
        const [shown, controls] = pager.slice(services.filter(({ name }) => name.includes(term)));
        const rows = shown.map((service) => [link('services', service.name), summary(service)]);
        const ifEmpty = term ? 'Nothing matches.' : 'No service is registered.';
        const machines = (await view.get('v1/machines')).machines.filter(({ name }) => name.includes(term));
        return [
          card(null, table(['Service', 'Instances'], rows, ifEmpty), controls),
          machines.length > 0 && machinesCard(machines),
        ];
      }
      const filter = (search) => location.assign(address('services', '', search && { search }));
      return [heading(['Services'], searchBox('Search services', term, filter)), view.live(load)];
    }
    """#
