// The page: it draws the model whenever that changes, and passes on what the reader does.

import { h, patch } from './dom.js';
import { model, changes, changed, route } from './model.js';
import { connect, isLost, loadText, measure } from './feed.js';
import { capital, icon } from './parts.js';
import { verdict } from './verdict.js';
import { views, tabs } from './views.js';

const find = selector => document.querySelector(selector);
const href = tab => tab === 'services' ? '#' : '#/' + tab;

function draw() {
  const { state } = model, view = Object.hasOwn(views, route().view) ? route().view : 'services';
  const [level, ...top] = verdict(view !== 'services'), known = state?.problems.filter(p => !p.unknown).length;
  document.body.dataset.level = level;
  document.title = (level === 'ok' ? '' : `(${level !== 'lost' && known || '?'}) `) + 'Murakumo';
  patch(find('nav'), tabs.map((tab, i) => h('a', { href: href(tab), 'aria-current': tab === view && 'page', 'aria-keyshortcuts': i + 1 }, capital(tab))));
  patch(find('#verdict'), top);
  if (!state) return;
  patch(find('#source'), icon(isLost() ? 'failed' : 'active'), `${isLost() ? 'Old' : 'Live'}, from ${state.host} · ${state.zone}`);
  patch(find('main'), views[view]());
}

// copyText also works without HTTPS, where a page has no navigator.clipboard.
function copyText(text) {
  addEventListener('copy', event => { event.clipboardData.setData('text/plain', text); event.preventDefault(); }, { once: true });
  if (!document.execCommand('copy')) return;
  model.copied = text;
  setTimeout(() => { model.copied = ''; changed(); }, 1500);
}

// actions has what a button does, by the name of its data attribute.
const actions = {
  open: id => model.open.add(id), close: id => model.open.delete(id), copy: copyText, measure,
  range: key => { model.range = key; }, filter: state => { model.filter = state === 'all' ? '' : state; },
};

addEventListener('click', event => {
  const id = event.target.closest('summary')?.parentElement.dataset.id;
  if (id) { // the model opens it
    event.preventDefault();
    actions[model.open.has(id) ? 'close' : 'open'](id);
  }
  for (const [name, value] of Object.entries(event.target.closest('button')?.dataset || {})) actions[name](value);
  changed();
});

function search(text) {
  find('#search').value = text;
  model.search = text.trim().toLowerCase();
  model.filter = ''; // it would hide what was found
  changed();
}

find('#search').addEventListener('input', event => {
  if (route().view === 'service') location.hash = '';
  search(event.target.value);
});

addEventListener('keydown', event => {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.key === 'Escape') {
    if (!model.search && !model.filter) location.hash = '';
    search('');
    find('main').focus({ preventScroll: true });
  } else if (event.target === find('#search')) {
    if (event.key !== 'Enter') return;
    event.preventDefault();
    find('main a, main summary')?.focus();
  } else if (event.key === '/') {
    event.preventDefault();
    find('#search').focus();
  } else if (tabs[event.key - 1]) {
    location.hash = href(tabs[event.key - 1]);
  }
});

addEventListener('hashchange', () => {
  const focused = document.activeElement;
  draw();
  if (!focused.isConnected || find('main').contains(focused)) find('main').focus({ preventScroll: true });
  scrollTo(0, 0);
  loadText();
});

changes.addEventListener('change', draw);
setInterval(() => document.hidden || draw(), 1000); // time passes without a change, too
draw();
connect();
