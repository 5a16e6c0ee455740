const compact = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });
const none = '–';

export const count = value => value == null ? none : compact.format(value);

export const exact = value => value == null ? none : value.toLocaleString('en');

export const plural = (value, one, many = `${one}s`) => `${exact(value)} ${value === 1 ? one : many}`;

export const clock = time => new Date(time).toLocaleTimeString('en-GB');

export const dateTime = time => new Date(time).toLocaleString('en-GB', { dateStyle: 'medium', timeStyle: 'short' });

export const capitalize = text => text.charAt(0).toUpperCase() + text.slice(1);

export const host = address => address.replace(/^\w+:\/\//, '').replace(/\/$/, '');

export function duration(seconds) {
  if (seconds == null) return none;
  if (seconds === 0) return '0 ms';
  const [size, unit] = [[86400, 'd'], [3600, 'h'], [60, 'min'], [1, 's']].find(([s]) => seconds >= s) ?? [1e-3, 'ms'];
  const value = seconds / size;
  return `${value >= 10 ? Math.round(value) : Number(value.toPrecision(2))} ${unit}`;
}

export function bytes(value) {
  if (value == null) return none;
  const [size, unit] = [[2 ** 30, 'GiB'], [2 ** 20, 'MiB'], [2 ** 10, 'KiB']].find(([s]) => value >= s) ?? [1, 'B'];
  return `${Number((value / size).toFixed(1))} ${unit}`;
}

/** The largest value; null if there is none. */
export const highest = values => values.reduce((max, v) => v != null && (max == null || v > max) ? v : max, null);

const ranks = { ok: 0, idle: 1, warning: 2, critical: 3 };

export const rank = item => ranks[item.health];

export const worst = items => items.reduce((a, b) => rank(b) > rank(a) ? b : a);
