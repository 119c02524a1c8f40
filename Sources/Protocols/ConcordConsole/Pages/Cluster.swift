/// The members, their health and the leader, the doctor's findings and the busiest callers.
let clusterJS: StaticString = #"""
    import { request } from './api.js';
    import { dialog, explain } from './dialogs.js';
    import { badge, card, count, duration, facts, h, heading, muted, notice, rounded, size, table, text } from './dom.js';
    import { plots, record } from './plots.js';
    import { action, memberLink } from './session.js';

    // A healthy follower answers many heartbeats within this time.
    const silenceMillisecondsMax = 1500;
    const lagEntriesMax = 1000;

    function health(member) {
      if (member.leader) return ['healthy', 'good'];
      if (member.silent_ms == null) return ['not heard from', 'warn'];
      if (member.silent_ms > silenceMillisecondsMax) return [`silent for ${duration(member.silent_ms)}`, 'bad'];
      return member.lag > lagEntriesMax ? ['catching up', 'warn'] : ['healthy', 'good'];
    }

    const isHealthy = (member) => health(member)[1] === 'good';
    const tile = (title, value, note, tone = '') =>
      h('div.card', h(`div.tile.${tone}`, h('small', title), h('strong', value), h('small', note)));

    function healthTile(cluster, findings) {
      if (!cluster) return tile('Health', 'Unavailable', 'the members cannot be listed', 'bad');
      const healthy = cluster.members.filter(isHealthy).length;
      const isTroubled = findings.some(({ severity }) => severity !== 'notice');
      const [label, tone] = healthy < cluster.members.length ? ['Degraded', 'warn']
        : isTroubled ? ['Needs attention', 'warn'] : ['Healthy', 'good'];
      return tile('Health', label, `${healthy} of ${cluster.members.length} members healthy`, tone);
    }

    function moveLeadership(member) {
      dialog({
        title: `Make ${member.name} the leader?`, action: 'Transfer leadership',
        content: h('p', 'Writes wait during the transfer. Reads continue.'),
        async submit() {
          const { leader } = await request('POST', 'v1/cluster/leader', { json: { to: member.id } });
          return `${leader.name} is the leader`;
        },
      });
    }

    const memberRow = (member, status) => [
      [memberLink(member), member.id === status.member && muted(' (this member)')],
      [
        member.leader ? badge('leader', 'accent')
          : member.observer ? 'observer' : member.role === 'voter' ? 'follower' : member.role,
        (member.priority ?? 50) !== 50 && muted(` (priority ${member.priority})`),
      ],
      badge(...health(member)), member.match_index && member.lag != null ? count(member.lag) : '–',
      h('code', text(member.client_url ?? '–')), h('code', text(member.peer_address)), text(member.build ?? '–'),
      !member.leader && member.role === 'voter' && isHealthy(member)
        && action('Make leader', ['cluster', 'admin'], () => moveLeadership(member)),
    ];

    function ownFacts(status, metrics) {
      const gauge = (name, format = count) => (metrics.has(name) ? format(metrics.get(name)) : null);
      return facts({
        'Commit index': count(status.commit_index), 'Applied index': count(status.applied_index),
        'State check': status.agreement, Connections: gauge('concord_connections'), Watches: gauge('concord_watches'),
        Leases: gauge('concord_leases'), Locks: gauge('concord_locks'),
        Memory: gauge('process_resident_memory_bytes', size), 'Feature level': status.feature_level,
        'Cluster ID': status.cluster_id && h('code', status.cluster_id),
      });
    }

    const tones = { error: 'bad', warning: 'warn', notice: 'accent' };
    // The member serves the pages that advice names. They are plain text, so a heading is found by its words.
    function manualLink(name) {
      const [path, anchor] = name.split('#');
      const place = anchor ? `#:~:text=${encodeURIComponent(`# ${anchor.replaceAll('-', ' ')}`)}` : '';
      return h('a', { href: path + place, target: '_blank', rel: 'noopener' }, name);
    }

    const withLinks = (advice) => advice.split(/(?<= )(docs\/[a-z/-]+\.md(?:#[a-z-]+)?)/)
      .map((part, index) => (index % 2 ? manualLink(part) : text(part)));
    const finding = ({ severity, text: words, advice }) => notice(tones[severity], text(words), withLinks(advice));
    const busiest = (title, column, rows) => card(title, table([column, 'Requests a second'],
      rows.slice(0, 5).map((row) => [text(row.name), rounded(row.requests_per_second)]), 'No requests'));

    export function clusterPage(view) {
      async function load() {
        let problem;
        // The status and the metrics are local, so they are still shown without a quorum.
        const [status, metrics, { findings }, activity, cluster] = await Promise.all([
          view.get('v1/status'), view.get('metrics').then(record), view.get('v1/doctor'), view.get('v1/activity'),
          view.get('v1/cluster', { timeout: '1s' }).catch((error) => { problem = error; }),
        ]);
        const used = Math.max(status.state_bytes / status.state_bytes_max, status.nodes_count / status.state_nodes_max);
        const columns = ['Name', 'Role', 'Health', 'Lag', 'Client URL', 'Peer address', 'Build', ''];
        return [
          h('div.tiles', healthTile(cluster, findings),
            tile('Leader', cluster?.members.find((member) => member.leader)?.name ?? '–', `term ${status.term}`),
            tile('Nodes', count(status.nodes_count), `at revision ${status.revision}`),
            tile('State', size(status.state_bytes), `${Math.floor(used * 100)}% of the quota`,
              used > 0.8 ? 'warn' : '')),
          h('div.stack', findings.filter(({ id }) => id !== 'membership_changing').map(finding),
            cluster?.change && notice('accent', 'A membership change is in progress', text(cluster.change.waits_for))),
          card('Members', problem ? h('div', explain(problem))
            : table(columns, cluster.members.map((member) => memberRow(member, status)))),
          h('h2', `Requests served by member ${status.name}`), plots(),
          h('div.split', busiest('Busiest callers', 'Caller', activity.callers),
            busiest('Busiest prefixes', 'Prefix', activity.prefixes)),
          card(`Member ${status.name}`, ownFacts(status, metrics)),
        ];
      }
      return [heading(['Cluster']), view.live(load, 1000)];
    }
    """#
