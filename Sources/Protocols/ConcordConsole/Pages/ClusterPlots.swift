/// Rates and latencies, computed from successive samples of `/metrics`.
let plotsJS: StaticString = #"""
    import { duration, h, rounded } from './dom.js';

    const spanMillisecondsMax = 5 * 60 * 1000;
    // Samples further apart were interrupted by an outage or a visit to another page, and are not joined.
    const gapMilliseconds = 5000;
    const points = [];
    let previous;

    // The console's own polling of these endpoints is left out.
    const isData = (series) => /endpoint="\/v1\/(?!status|cluster|version|auth)/.test(series);
    const isRead = (series) => isData(series) && series.includes('method="GET"');
    const isWrite = (series) => isData(series) && !isRead(series) && !/keepalive|watch/.test(series);

    // Estimates the 99th percentile in milliseconds from cumulative buckets, by linear interpolation.
    function percentile(increases) {
      const buckets = new Map();
      for (const [series, increase] of increases) {
        const bound = Number(series.match(/le="([^"]*)"\}$/)[1].replace('+Inf', 'Infinity')) * 1000;
        buckets.set(bound, (buckets.get(bound) ?? 0) + increase);
      }
      const rank = 0.99 * buckets.get(Infinity);
      if (!rank) return null;
      let [lower, below] = [0, 0];
      for (const [bound, total] of [...buckets].sort(([a], [b]) => a - b)) {
        if (bound === Infinity) return lower;
        if (total >= rank) return lower + (bound - lower) * (rank - below) / (total - below);
        [lower, below] = [bound, total];
      }
    }

    // Adds a sample in the Prometheus text format, and returns its values by series.
    export function record(exposition) {
      const values = new Map([...exposition.matchAll(/^(\w.*) (\S+)$/gm)].map((line) => [line[1], Number(line[2])]));
      const [time, started] = [performance.now(), values.get('process_start_time_seconds')];
      const point = { time };
      if (previous && previous.started === started && time - previous.time < gapMilliseconds) {
        const increases = (name, matches) => [...values]
          .filter(([series]) => series.startsWith(name) && matches(series))
          .map(([series, value]) => [series, Math.max(0, value - (previous.values.get(series) ?? 0))]);
        for (const [kind, matches] of [['read', isRead], ['write', isWrite]]) {
          const total = increases('concord_http_requests_total', matches).reduce((sum, [, value]) => sum + value, 0);
          point[`${kind}Rate`] = total * 1000 / (time - previous.time);
          point[`${kind}Latency`] = percentile(increases('concord_http_request_duration_seconds_bucket', matches));
        }
      }
      previous = { time, started, values };
      points.push(point);
      while (points[0].time < time - spanMillisecondsMax) points.shift();
      return values;
    }

    function plot(title, name, format) {
      const last = points.at(-1);
      const span = Math.max(10000, last.time - points[0].time);
      const peak = Math.max(...points.map((point) => point[name] ?? 0));
      const d = points.map((point, index) => {
        if (point[name] == null) return '';
        const [x, y] = [99 - 98 * (last.time - point.time) / span, 97 - 92 * point[name] / (peak || 1)];
        return `${points[index - 1]?.[name] == null ? 'M' : 'L'}${x.toFixed(1)} ${y.toFixed(1)}h0`;
      }).join('');
      return h('figure.card', h('div.tile', h('small', title),
        h('strong', last[name] == null ? '–' : format(last[name])),
        h('svg.plot', { viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': 'true' }, h('path', { d })),
        h('small', peak ? `peak ${format(peak)}` : 'no requests', ` in ${duration(Math.round(span / 1000) * 1000)}`)));
    }

    const perSecond = (rate) => `${rounded(rate)}/s`;

    export const plots = () => h('div.tiles',
      plot('Reads', 'readRate', perSecond), plot('Read latency, p99', 'readLatency', duration),
      plot('Writes', 'writeRate', perSecond), plot('Write latency, p99', 'writeLatency', duration));
    """#
