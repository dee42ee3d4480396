// uPlot charts of the last hour. Missing values are gaps, and write outages are shaded.
import {state, watch} from './api.js';
import {h, redraw} from './dom.js';
import * as format from './format.js';
import {card, choice, loaded} from './components.js';

const charts = [
  {title: 'Throughput', unit: format.rate, meaning: 'committed entries', least: 4, lines: [['rate', '']]},
  {
    title: 'Commit latency',
    unit: format.latency,
    least: 1000,
    lines: [
      ['p99_us', 'p99'],
      ['p50_us', 'median'],
    ],
  },
  {title: 'Lag in entries', unit: format.short, meaning: 'at the slowest follower', least: 4, lines: [['lag', '']]},
];

const plots = new Map(); // by element
let hoverTime = null; // all charts show the values at this time; null: the latest ones

export function chartCard() {
  const [minutes, buttons] = choice('minutes', 'Time of the charts', [
    ['5', '5 min'],
    ['15', '15 min'],
    ['60', '1 h'],
  ]);
  return card(
    'charts',
    'Load',
    buttons,
    loaded(watch('/v1/history', 2), history => {
      const times = history.time_ms,
        end = times.at(-1) ?? state.cluster.time_ms;
      const range = [Math.max(end - minutes * 60_000, Math.min(times[0] ?? end, end - 60_000)), end];
      const hasOutage = times.some((time, i) => time >= range[0] && history.unavailable[i] > 0);
      return [
        h(
          '.charts',
          charts.map(chart => figure(chart, history, range)),
        ),
        hasOutage && h('p.legend', h('span', h('span.swatch.outage'), 'Partitions took no writes')),
      ];
    }),
  );
}

function figure(chart, history, range) {
  const hovered = history.time_ms.indexOf(hoverTime),
    at = hovered >= 0 ? hovered : history.time_ms.length - 1;
  const value = ([column, name], i) =>
    h(
      'span',
      name && h('span.swatch.line', {class: i > 0 && 'dashed'}),
      (history[column][at] ?? null) === null
        ? [name && name + ': ', h('strong.none', 'no data')]
        : [h('strong', chart.unit(history[column][at])), ' ', name || chart.meaning],
    );
  const onkeydown = event => {
    const first = history.time_ms.findIndex(time => time >= range[0]),
      last = history.time_ms.length - 1;
    const to = {ArrowLeft: at - 1, ArrowRight: at + 1, Home: first, End: last}[event.key];
    if (to === undefined) return;
    event.preventDefault();
    point(history.time_ms[Math.max(first, Math.min(to, last))]);
  };
  const onpointermove = event => {
    const {plot} = plots.get(event.currentTarget);
    point(history.time_ms[plot.posToIdx(event.clientX - plot.over.getBoundingClientRect().left)]);
  };
  return h(
    'figure',
    h(
      'figcaption',
      h('.title', h('h3', chart.title), h('span.dim', hovered >= 0 && 'at ' + format.clock(hoverTime))),
      h('.values', chart.lines.map(value)),
    ),
    h('.plot', {
      tabindex: 0,
      role: 'img',
      'aria-label': `${chart.title} over time. The arrow keys choose a time.`,
      onkeydown,
      onpointermove,
      onpointerdown: onpointermove,
      onblur: () => point(null),
      onpointerleave: event => event.pointerType === 'mouse' && point(null),
      paint: element => paint(element, chart, history, range),
    }),
  );
}

function point(time) {
  if (time === hoverTime) return;
  hoverTime = time;
  redraw();
}

function paint(element, chart, history, range) {
  const style = getComputedStyle(element),
    colour = name => style.getPropertyValue('--' + name);
  const styleKey = [element.clientWidth, colour('accent'), colour('dim')].join();
  for (const [other, old] of plots)
    if (!other.isConnected || (other === element && old.styleKey !== styleKey)) {
      old.plot.destroy();
      plots.delete(other);
    }
  if (!plots.has(element)) {
    const entry = {styleKey, history: {time_ms: []}, range};
    entry.plot = new uPlot(optionsOf(chart, element, entry, colour), [[], ...chart.lines.map(() => [])], element);
    plots.set(element, entry);
  }
  const entry = plots.get(element),
    {plot} = entry;
  if (entry.history !== history || entry.range[0] !== range[0]) {
    Object.assign(entry, {history, range});
    plot.batch(() => plot.setData([history.time_ms, ...chart.lines.map(([column]) => history[column])]));
  }
  plot.setCursor({left: history.time_ms.includes(hoverTime) ? plot.valToPos(hoverTime, 'x') : -10, top: 0});
}

function optionsOf(chart, element, entry, colour) {
  const axis = {
    stroke: colour('dim'),
    font: '11px system-ui, sans-serif',
    ticks: {show: false},
    grid: {stroke: colour('line'), width: 1},
  };
  const isAlone = (values, i) =>
    values[i] !== null && (values[i - 1] ?? null) === null && (values[i + 1] ?? null) === null;
  const points = {
    show: false,
    size: 4,
    fill: colour('accent'),
    filter: (plot, line) => [...plot.data[line].keys()].filter(i => isAlone(plot.data[line], i)),
  };
  return {
    width: element.clientWidth,
    height: element.clientHeight,
    ms: 1,
    padding: [10, 24, 0, 0],
    legend: {show: false},
    cursor: {
      y: false,
      bind: Object.fromEntries(
        ['mousedown', 'mouseup', 'mousemove', 'mouseenter', 'mouseleave', 'dblclick'].map(x => [x, () => null]),
      ),
    },
    scales: {
      x: {range: () => entry.range},
      y: {range: (_, low, high) => [0, Math.max(chart.least, (high ?? 0) * 1.1)]},
    },
    axes: [
      {
        ...axis,
        size: 24,
        space: (plot, i, from, to) => (to - from < 150_000 ? 64 : 42),
        incrs: [15, 30, 60, 120, 300, 600, 900, 1800, 3600].map(x => x * 1000),
        grid: {show: false},
        values: (_, times, i, space, step) => times.map(x => format.clock(x).slice(0, step < 60_000 ? 8 : 5)),
      },
      {...axis, size: 54, space: 28, values: (_, values) => values.map(x => (x ? chart.unit(x) : '0'))},
    ],
    series: [
      {},
      ...chart.lines.map((_, i) => ({
        stroke: colour('accent'),
        width: i ? 1 : 1.5,
        dash: i ? [4, 3] : [],
        fill: i ? null : colour('accent') + '18',
        points,
      })),
    ],
    hooks: {drawClear: [plot => shadeOutages(plot, entry.history, colour('critical-mark') + '30')]},
  };
}

function shadeOutages(plot, {time_ms: times, unavailable}, colour) {
  const {left, top, width, height} = plot.bbox;
  const begin = i => ((times[i - 1] ?? times[i]) + (times[i] ?? times[i - 1])) / 2; // halfway to the sample before
  const x = i => Math.round(Math.max(left, Math.min(plot.valToPos(begin(i), 'x', true), left + width)));
  plot.ctx.save();
  plot.ctx.fillStyle = colour;
  times.forEach((_, i) => unavailable[i] > 0 && plot.ctx.fillRect(x(i), top, x(i + 1) - x(i), height));
  plot.ctx.restore();
}
