// Formats numbers, sizes and times. An unknown value is a dash, never 0.

const known = text => value => (value === null || value === undefined ? '–' : text(value));
const [whole, tenths, thousandths] = [0, 1, 3].map(
  maximumFractionDigits => new Intl.NumberFormat('en', {maximumFractionDigits}).format,
);
const digits = x => (x < 10 ? tenths(x) : whole(x));

function scaled(value, step, units) {
  let i = 0;
  for (; value >= step && i + 1 < units.length; ++i) value /= step;
  return digits(value) + units[i];
}

export const number = known(thousandths);
export const short = known(x => scaled(x, 1000, ['', 'k', 'M', 'G']));
export const rate = known(x => short(x) + '/s');
export const size = known(x => scaled(x, 1024, [' B', ' KiB', ' MiB', ' GiB', ' TiB', ' PiB']));
export const latency = known(us => scaled(us, 1000, [' µs', ' ms', ' s']));
export const pluralize = (count, noun, plural = noun + 's') => `${number(count)} ${count === 1 ? noun : plural}`;
export const words = name => name[0].toUpperCase() + name.slice(1).replaceAll('_', ' ');

export const anyOf = texts => new Intl.ListFormat('en', {type: 'disjunction'}).format(texts);

/** Indented JSON, in which a value of up to `width` characters stays on one line. */
export function json(value, width = 60) {
  if (value === null || typeof value !== 'object') return JSON.stringify(value);
  const [open, close] = Array.isArray(value) ? '[]' : '{}';
  const parts = Object.entries(value).map(
    ([key, x]) => (open === '{' ? JSON.stringify(key) + ': ' : '') + json(x, width),
  );
  const line = parts.join(', ');
  return open + (line.length <= width ? line : ('\n' + parts.join(',\n')).replaceAll('\n', '\n  ') + '\n') + close;
}

export const duration = known(ms => {
  const seconds = Math.max(0, Math.floor(ms / 1000)),
    minutes = Math.floor(seconds / 60),
    hours = Math.floor(minutes / 60);
  if (hours >= 24) return `${Math.floor(hours / 24)} d ${hours % 24} h`;
  if (hours >= 1) return `${hours} h ${minutes % 60} min`;
  return minutes >= 1 ? `${minutes} min` : `${seconds} s`;
});

const two = x => String(x).padStart(2, '0');

/** Time of day in the browser's time zone. */
export function clock(ms) {
  const time = new Date(ms);
  return [time.getHours(), time.getMinutes(), time.getSeconds()].map(two).join(':');
}

/** Time of day, plus the date unless it is today. */
export const dateTime = known(ms => {
  const time = new Date(ms),
    isToday = time.toDateString() === new Date().toDateString();
  return (isToday ? '' : `${time.getFullYear()}-${two(time.getMonth() + 1)}-${two(time.getDate())} `) + clock(ms);
});
