// The row of a listener of the load balancer, as all hosts see it.

import { h } from './dom.js';
import { chips, kindOf, levelIcon, count, serviceLink, stateCell } from './parts.js';

export const listenerNames = l => [l.name, l.to, ...l.sockets.flatMap(s => [s.host, s.listen]), ...l.backends.flatMap(b => [b.name, b.address])];

// aliasOf returns the alias to which a listener leads.
export const aliasOf = l => l.to?.replace(/:\d+$/, '');

const nameOf = (l, b) => b.name && l.backends.filter(other => other.name === b.name).length === 1 ? b.name : b.address;
const faultsOf = b => (b.faults || []).filter(f => f.status !== 'skipped');

function chipOf(l, b) {
  const faults = faultsOf(b), chip = { name: nameOf(l, b), title: `${b.address}, ${b.open} open` };
  if (faults.length === 0) {
    const status = b.up > 0 ? 'up' : 'skipped';
    return { ...chip, kind: b.backup ? 'idle' : kindOf(status), state: b.backup ? 'backup' : status };
  }
  if (b.up === 0) return { ...chip, kind: 'failed', state: faults[0].status };
  return { ...chip, kind: 'doubtful', state: `${faults[0].status} for ${faults.length === 1 ? faults[0].host : count(faults.length, 'host')}` };
}

export function listenerRow(l, whole) {
  const most = whole ? Infinity : 3, addresses = [...new Set(l.sockets.map(s => s.listen))];
  const errors = [
    ...l.sockets.filter(s => s.error).map(s => `${s.host} does not listen: ${s.error}`),
    ...l.backends.filter(b => faultsOf(b)[0]?.error).map(b => `${nameOf(l, b)}: ${faultsOf(b)[0].error}`),
    ...l.backends.length ? [] : ['no backend'],
  ];
  const listening = l.sockets.filter(s => !s.error), open = l.sockets.reduce((sum, s) => sum + s.open, 0);
  const where = listening.length === 1 ? listening[0].host : count(listening.length, 'host');
  return h(`tr.${l.level}`, { id: 'listener-' + l.name },
    h('th', { scope: 'row' }, h('div.title', levelIcon(l.level), serviceLink(l.name), h('span.tag', 'listener'),
      h('span.address', { title: addresses.join(', ') }, addresses[0], l.network === 'udp' && ' UDP', addresses.length > 1 && ` +${addresses.length - 1}`))),
    stateCell(l, '', errors.join('\n')),
    h('td.parts', chips(l.backends.map(b => chipOf(l, b)), most), whole && errors.map(text => h('p.note.warn', text)),
      whole && l.omitted && h('p.note', h('code', 'mrkmctl proxies'), ` has ${count(l.omitted, 'more backend')}`)),
    h('td.flow', { colspan: 2 }, h('p', l.to && ['leads to ', serviceLink(aliasOf(l)), l.to.slice(aliasOf(l).length), ' · '], `on ${where} · ${count(open, 'connection')}`)));
}
