// Times and lengths. All clocks are those of the host, as in what mrkmctl prints there.

import { model } from './model.js';
import { isLost } from './feed.js';
import { h } from './dom.js';

// now returns the time of the host in milliseconds. It stands still while the host does not respond.
export const now = () => Date.parse(model.state.now) + (isLost() ? 0 : Date.now() - model.heard);

// clock returns a time, with the date if that is not today.
export function clock(at, tenths = false) {
  const there = time => new Date(+new Date(time) + model.state.offset * 1000).toISOString().split('T');
  const [day, time] = there(at);
  return (day === there(now())[0] ? '' : day + ' ') + time.slice(0, tenths ? 10 : 8);
}

export const moment = (at, tenths) => h('time', { datetime: at }, clock(at, tenths));

// length returns milliseconds in the largest unit that fits.
export function length(ms) {
  const s = Math.max(0, ms) / 1000;
  if (s < 10) return `${s.toFixed(1)} s`;
  if (s < 120) return `${Math.round(s)} s`;
  if (s < 7200) return `${Math.floor(s / 60)} min`;
  return s < 172800 ? `${Math.floor(s / 3600)} h` : `${Math.floor(s / 86400)} days`;
}

// lasted returns the time since then, in whole seconds as mrkmctl has it.
export function lasted(since) {
  const ms = now() - Date.parse(since);
  return ms < 120e3 ? `${Math.max(1, Math.floor(ms / 1000))} s` : length(ms);
}

// bounded returns the time since a state began, after one of three words if that is not certain.
export function bounded({ since, or_earlier: orEarlier, or_later: orLater }, [atLeast, upTo, about]) {
  if (orEarlier) return `${orLater ? about : atLeast} ${lasted(since)}`;
  if (!orLater) return lasted(since);
  const ms = now() - Date.parse(since), unit = [86400e3, 3600e3, 60e3].find(unit => ms >= 2 * unit);
  return `${upTo} ${unit ? length(Math.ceil(ms / unit) * unit) : lasted(since)}`;
}

export function ago(at) {
  const ms = now() - Date.parse(at);
  return ms < 10000 ? 'just now' : length(ms) + ' ago';
}
