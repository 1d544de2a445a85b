// The views of the page: which parts each of them has.

import { h } from './dom.js';
import { model, route, isOutside } from './model.js';
import { textPath } from './feed.js';
import { card, copy, word } from './parts.js';
import { overview, table } from './services.js';
import { aliasOf } from './listeners.js';
import { database } from './database.js';
import { latest, list, outages } from './outages.js';
import { hosts } from './hosts.js';

// printed shows what a command prints.
function printed(kind, title, command) {
  const text = model.texts.get(textPath(route())) || 'Asking all hosts …';
  return card(kind, title, copy(command, h('code', command)), h('pre', { tabindex: 0 }, text.trimEnd().split('\n').map(line => h('div', line))));
}

function services() {
  if (isOutside()) return hosts();
  if (model.search) return overview();
  const { services } = model.state;
  const cards = [model.past && latest(model.past.incidents), ...services.filter(s => s.database).slice(0, 3).map(database)].filter(Boolean);
  return h('div.overview', h('div', overview()), h('div.cards', cards));
}

function service() {
  const { name } = route(), found = !isOutside() && model.state.services.find(s => s.name === name);
  const listener = model.state.listeners.find(l => l.name === name);
  const explanation = printed('why', 'Why', `mrkmctl why ${found || listener ? word(name) : ''}`.trim());
  if (!found) return [listener && table([], [listener], true), explanation];
  const listeners = model.state.listeners.filter(l => aliasOf(l) === name);
  const incidents = (model.past?.incidents || []).filter(i => i.aliases.includes(name));
  return [table([found], listeners, true), h('div.cards', latest(incidents), found.database && database(found)), explanation,
    incidents.length > 0 && card('list', 'What happened', null, list(incidents))];
}

export const views = { services, service, hosts, outages, records: () => printed('records', 'All records', 'mrkmctl list') };

// tabs are the views in the order of their keys, 1 to 4.
export const tabs = ['services', 'hosts', 'outages', 'records'];
