// A replicated database: its primary, and each replica with its lag.

import { h, svg } from './dom.js';
import { model } from './model.js';
import { length } from './time.js';
import { card, icon, kindOf, count, serviceLink } from './parts.js';

// commits says what a commit waits for.
function commits(primary) {
  if (!primary) return 'no primary is known';
  const { need = 0, confirming = [], outsiders = 0 } = primary.data;
  if (need === 0) return 'no synchronous standby';
  if (confirming.length >= need) return count(need, 'synchronous standby') + (primary.data.needs_wait ? ' for writes with WAIT' : '');
  if (confirming.length + outsiders >= need) return 'replicas that no takeover asks confirm commits';
  return `${confirming.length} of ${need} necessary replicas confirm commits`;
}

// link returns how a host follows the primary: confirms, follows or broken.
function link(node, primary) {
  if (!primary || node.data?.role !== 'replica') return 'broken';
  const address = model.state.hosts.find(host => host.name === node.name)?.address, { group = [], confirming = [] } = primary.data;
  return confirming.includes(address) ? 'confirms' : group.includes(address) ? 'broken' : 'follows';
}

// progress shows how far a copy, a rewind or a replica that catches up is.
function progress({ work, unit, done, total, left }) {
  const amount = total ? `${Math.floor(100 * done / total)} %` : unit === 'bytes' ? `${Math.round(done / 1e6)} MB` : `${done} ${unit}`;
  return h('p.note', total > 0 && h('progress', { max: total, value: done }), `${work}: ${amount}`, left && `, ${length(left * 1000)} left`);
}

function server(service, node, how) {
  const d = node.data, works = d?.role === 'primary' || d?.role === 'replica';
  const role = !d ? (kindOf(node.state) === 'idle' ? 'not known' : node.state) : d.role === 'replica' ? `replica, ${d.lag.toFixed(1)} s behind` : d.role;
  const notes = [
    node.name === service.next && !service.doubtful && 'takes over next',
    d?.role === 'replica' && { follows: 'confirms no commits', broken: 'does not follow a primary now' }[how],
  ];
  const warnings = [d?.why, d?.unready && `not ready: ${d.unready}`, d?.paused, d?.restart_due && `restart due: ${d.restart_due}`];
  const kind = works ? (d.role === 'primary' ? 'active' : d.unready ? 'doubtful' : 'idle') : d && !['out', 'unusable'].includes(d.role) ? 'doubtful' : kindOf(node.state);
  return h(`div.server.${kind}`, h('div.title', icon(kind), h('b', node.name)), h('p', role), d?.progress && progress(d.progress),
    notes.filter(Boolean).map(text => h('p.note', text)), warnings.filter(Boolean).map(text => h('p.note.warn', text)));
}

// wires joins the primary and the middle of each row.
function wires(links) {
  return svg('svg', { class: 'wires', viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': 'true' }, links.map((how, i) => {
    const y = 100 * (i + 0.5) / links.length;
    return svg('path', { class: how, d: `M0 50C55 50 45 ${y} 100 ${y}` });
  }));
}

export function database(service) {
  const primary = service.nodes.find(n => n.data?.role === 'primary'), others = service.nodes.filter(n => n !== primary);
  const links = others.map(n => link(n, primary));
  return card('database', [serviceLink(service.name), ' ', h('span.tag', service.database)], h('span.quiet', commits(primary)),
    h('div.tree', primary ? server(service, primary) : h('div.server.failed', h('div.title', icon('failed'), h('b', 'no primary'))),
      h('div.between', wires(links)), h('div.replicas', others.map((n, i) => server(service, n, links[i])))));
}
