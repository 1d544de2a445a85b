// The table of services and listeners.

import { h } from './dom.js';
import { model, matches } from './model.js';
import { clock, length, now } from './time.js';
import { chips, kindOf, levelIcon, byLevel, serviceLink, shortened } from './parts.js';
import { stretches, track } from './lanes.js';
import { listenerRow, listenerNames } from './listeners.js';

const firstRows = 40;
const ranges = { '1 min': 60e3, '1 h': 3600e3, '24 h': 24 * 3600e3, '30 d': 30 * 24 * 3600e3 };

// period returns the time that the bars show. It begins no earlier than the journals.
function period() {
  const to = now(), begins = Object.values(model.past?.lanes || {}).filter(lane => lane.length).map(lane => Date.parse(lane[0].from));
  return [Math.max(to - model.range, Math.min(to - 1000, ...begins)), to];
}

// held returns the order of an operator because of which a host does not take over.
const held = (service, node) => kindOf(node.state) === 'held' &&
  model.state.problems.find(p => p.problem === 'held' && p.since && (p.alias === service.name || p.host === node.name && !p.alias));

function chipOf(service, node) {
  if (node.unhealthy) return { name: node.name, kind: 'failed', state: 'active, but unhealthy' };
  const order = held(service, node), isNext = node.name === service.next && node.state === 'standby';
  const state = isNext ? 'next' : node.state + (order ? ` since ${clock(order.since)}` : '');
  return { name: node.name, kind: kindOf(node.state), state, title: isNext ? `${node.name} would take over` : node.database };
}

// warnings returns what the hosts of a service do not show.
function warnings(service) {
  const found = model.state.problems.filter(p => p.alias === service.name && p !== model.state.problems[0]).map(p => p.title);
  const all = [service.problem, ...found.slice(0, 2), ...(service.ignored || []).map(host => `${host} publishes this name, too, and is ignored`)];
  if (service.failover && !service.failover.survives && !service.down) all.push(`if its active host died, it ${service.failover.text}`);
  return all.filter(Boolean);
}

// history says since when the active host is active, and why.
function history(service) {
  const last = model.past?.taken[service.name];
  return last && service.nodes.some(n => n.state === 'active' && n.name === last.node) && `since ${clock(last.time)}, because ${last.why}`;
}

// downtime returns for how long clients were out, as far as that is known.
function downtime(lane, from, to) {
  const all = stretches(lane, from, to), out = all.reduce((sum, s) => sum + (s.state === 'out' ? s.end - s.begin : 0), 0);
  if (out > 0) return h('b', length(out));
  if (all.every(s => s.state === 'unknown')) return h('span.quiet', 'not known');
  return h('span.quiet', all.slice(1).some(s => s.state === 'unknown') ? 'none known' : 'none');
}

function serviceRow(service, from, to, most) {
  const lane = model.past?.lanes[service.name], [address, ...others] = service.addresses;
  const tag = service.database || service.exclusive && 'exclusive';
  return h(`tr.${service.level}`, { id: 'service-' + service.name },
    h('th', { scope: 'row' }, h('div.title', levelIcon(service.level), serviceLink(service.name), tag && h('span.tag', tag)),
      h('div.address', { title: service.addresses.join(', ') }, address || 'no address', others.length > 0 && ` +${others.length}`)),
    h('td', chips(service.nodes.map(n => chipOf(service, n)), most), warnings(service).map(text => h('p.note.warn', text))),
    h('td.bar', model.past && track(lane, from, to), history(service) && h('p.note', { title: history(service) }, history(service))),
    h('td.total', { 'data-label': 'Out: ' }, model.past && downtime(lane, from, to)));
}

// table shows services and listeners, the worst first. whole names all their hosts.
export function table(services, listeners, whole = false) {
  const [from, to] = period(), most = whole ? Infinity : 4;
  const rows = [
    ...services.map(s => ({ level: s.level, draw: () => serviceRow(s, from, to, most) })),
    ...listeners.map(l => ({ level: l.level, draw: () => listenerRow(l, whole) })),
  ].sort(byLevel);
  const [shown, more] = shortened('services', rows, firstRows);
  const buttons = Object.entries(ranges).map(([name, ms]) => h('button', { 'data-range': ms, 'aria-pressed': String(ms === model.range) }, name));
  return h('section.card.services', { 'aria-label': 'Services' },
    h('table',
      h('thead', h('tr', h('th', 'Service'), h('th', 'Hosts'),
        h('th', h('div.split', h('span', `Who was active since ${clock(from)}`), h('span.switch', { role: 'group', 'aria-label': 'Longest time shown' }, buttons))),
        h('th.total', 'Out'))),
      h('tbody', shown.map(row => row.draw()))),
    more);
}

// overview is the table of all that the reader searches for.
export function overview() {
  const { services, listeners, omitted } = model.state;
  const found = [services.filter(s => matches([s.name, ...s.addresses, ...s.nodes.map(n => n.name)])), listeners.filter(l => matches(listenerNames(l)))];
  if (found.flat().length === 0) return h('p.card.empty', model.search ? 'No service has this name, host or address.' : 'No host has a service or a listener yet.');
  return [table(...found), omitted > 0 && h('p.quiet', `And ${omitted} more, which you find in `, h('a', { href: '#/records' }, 'Records'))];
}
