// The top of the page: the verdict, what to do, and the other problems.

import { h } from './dom.js';
import { model, isOutside } from './model.js';
import { isLost } from './feed.js';
import { clock, length, now } from './time.js';
import { icon, levelIcon, levelOf, copy, count, fold, shortened } from './parts.js';

const since = p => p.since && h('span.since', `since ${clock(p.since)}, for ${length(now() - Date.parse(p.since))}`);

// elsewhere links to the pages of living hosts. A page that only its own host can open has no links.
function elsewhere() {
  const local = /^(localhost|127\..*|\[::1\])$/.test(location.hostname);
  const others = (model.state?.hosts || []).filter(host => !host.own && host.status === 'alive').slice(0, 8).map(host => {
    const address = host.address.includes(':') ? `[${host.address}]` : host.address;
    return [' ', local ? h('b', host.name) : h('a', { href: `${location.protocol}//${address}:${location.port}/${location.hash}` }, host.name)];
  });
  return ['Look at the page of another host', others.length ? [':', others] : '.'];
}

// calm is the line below a good verdict.
function calm() {
  const { hosts, listeners } = model.state, outage = model.past?.incidents.find(i => i.out > 0 && i.end);
  const parts = [count(hosts.filter(host => host.status === 'alive').length, 'host'), listeners.length && count(listeners.length, 'listener')];
  return ['Nobody has to do anything', ...parts, outage && `last outage ${length(now() - Date.parse(outage.end))} ago`].filter(Boolean).join(' · ');
}

function problem(p) {
  return fold(`problem ${p.code} ${p.host} ${p.alias} ${p.title}`, [levelIcon(levelOf(p)), h('span', h('b', p.title), ' ', since(p))],
    () => h('div', p.reason && h('p', p.reason), h('p.quiet', p.remedy)));
}

function headline(level, text, lines, next) {
  return h('div.headline', icon(level), h('div', h('h1', { role: 'status' }, text), lines), next && copy(next, h('code', next)));
}

// verdict returns the level of the page, and the content of its top. brief leaves out the lesser problems.
export function verdict(brief) {
  if (isLost()) {
    const silence = model.state ? `has not responded since ${clock(model.state.now)}: what you see is old` : 'does not respond';
    return ['lost', headline('unknown', 'No news', h('p', `This host ${silence}. `, elsewhere()))];
  }
  if (!model.state) return ['unknown', headline('unknown', 'Connecting …')];
  const { verdict: { level, text, next }, problems: [worst, ...others] } = model.state;
  if (!worst) return [level, headline(level, text, h('p.quiet', calm()))];
  const [shown, more] = shortened('problems', others, brief ? 0 : 4);
  return [level, headline(level, text, [
    (worst.reason || worst.since) && h('p', worst.reason, ' ', since(worst)),
    h('p.quiet', worst.remedy),
    isOutside() && h('p', 'This host does not know which services work, and what follows may be wrong. ', elsewhere()),
  ], next), shown.length > 0 && h('ul.problems', shown.map(problem)), more];
}
