// The partition grid. It uses a canvas, because 10,000 elements would be slow.
import {state} from './api.js';
import {h, linkTo, redraw} from './dom.js';
import * as format from './format.js';
import {card, choice, empty, healthOf, leaderOf, nameOf} from './components.js';

let layout = {columns: 1, cell: 10}; // as last painted
let pointed = null; // id of the partition under the pointer or the keyboard cursor

// Blue to violet only: green, amber and red mean health.
const leaderColour = member => `hsl(${[212, 275, 245, 200, 305][member % 5]} 55% ${[50, 76, 38][member % 3]}%)`;

/** `rows`: positions in the columns of `cluster.partitions`. */
export function gridCard(title, rows) {
  const [view, buttons] = choice('colour', 'Colour of the partitions', [
    ['health', 'Health'],
    ['leader', 'Leader'],
  ]);
  const {id} = state.cluster.partitions,
    at = rows.findIndex(row => id[row] === pointed);
  const point = position => {
    if (pointed === (id[rows[position]] ?? null)) return;
    pointed = id[rows[position]] ?? null;
    redraw();
  };
  const under = ({offsetX, offsetY}) =>
    offsetX < layout.columns * layout.cell
      ? Math.floor(offsetY / layout.cell) * layout.columns + Math.floor(offsetX / layout.cell)
      : -1;
  const open = position => {
    if (position in rows) location.hash = linkTo(['partitions', id[rows[position]]]);
  };
  const onkeydown = event => {
    const to = {
      ArrowLeft: at - 1,
      ArrowRight: at + 1,
      ArrowUp: at - layout.columns,
      ArrowDown: at + layout.columns,
      Home: 0,
      End: rows.length - 1,
    }[event.key];
    if (event.key === 'Enter') open(at);
    if (to === undefined) return;
    event.preventDefault();
    point(Math.max(0, Math.min(to, rows.length - 1)));
  };
  return card(
    'map',
    title,
    buttons,
    rows.length === 0
      ? empty('No partition fits.')
      : h(
          '.inset',
          h(
            '.cells',
            h('canvas', {
              tabindex: 0,
              role: 'application',
              'aria-label': 'Partitions. The arrow keys choose one, and Enter opens it.',
              onkeydown,
              onclick: event => open(under(event)),
              onmousemove: event => point(under(event)),
              onfocus: () => at < 0 && point(0),
              onblur: () => point(-1),
              onmouseleave: event => event.target.matches(':focus') || point(-1),
              paint: canvas => paint(canvas, rows, view),
            }),
            at >= 0 && h('.mark', {paint: mark => place(mark, at)}),
          ),
          h('.foot', legend(rows, view), h('p.pointed', {'aria-live': 'polite'}, at >= 0 && describe(rows[at]))),
        ),
  );
}

function describe(row) {
  const {id, rate, state_bytes: bytes} = state.cluster.partitions;
  return [
    h('strong', 'Partition ' + id[row]),
    ' · ',
    [
      healthOf(row)[1],
      leaderOf(row) && 'led by ' + leaderOf(row),
      format.size(bytes[row]),
      rate[row] !== null && format.rate(rate[row]),
    ]
      .filter(Boolean)
      .join(' · '),
  ];
}

function legend(rows, view) {
  const {leader} = state.cluster.partitions,
    groups = new Map();
  for (const row of rows) {
    const isLed = view === 'leader' && leader[row] >= 0,
      key = isLed ? leader[row] : healthOf(row)[1];
    if (!groups.has(key))
      groups.set(key, {row, isLed, count: 0, order: isLed ? leader[row] : 100 + state.cluster.partitions.health[row]});
    ++groups.get(key).count;
  }
  return h(
    'p.legend',
    [...groups.values()]
      .sort((x, y) => x.order - y.order)
      .map(({row, isLed, count}) =>
        h(
          'span',
          h('canvas.swatch', {
            paint: canvas => paintCell(prepare(canvas, 12, 12), styleOf(canvas, view)(row), 0, 0, 12),
          }),
          h('strong', format.number(count)),
          ' ',
          isLed
            ? h(
                'a',
                {href: linkTo(['partitions'], {leader: nameOf(state.cluster.members[leader[row]])})},
                'led by ',
                leaderOf(row),
              )
            : healthOf(row)[1].toLowerCase(),
        ),
      ),
  );
}

/** Returns a function from a row to the colours and the tone of its cell. */
function styleOf(canvas, view) {
  const style = getComputedStyle(canvas),
    {leader} = state.cluster.partitions,
    styles = {};
  for (const tone of ['good', 'notice', 'warning', 'critical', 'unknown'])
    styles[tone] = {tone, fill: style.getPropertyValue(`--${tone}-cell`), ink: style.getPropertyValue(`--${tone}-ink`)};
  const led = state.cluster.members.map((_, i) => ({fill: leaderColour(i), ink: i % 3 === 1 ? '#111' : '#fff'}));
  return row => (state.isStale ? styles.unknown : (view === 'leader' && led[leader[row]]) || styles[healthOf(row)[0]]);
}

function prepare(canvas, width, height) {
  Object.assign(canvas, {width: width * devicePixelRatio, height: height * devicePixelRatio});
  canvas.style.height = height + 'px';
  const context = canvas.getContext('2d');
  context.scale(devicePixelRatio, devicePixelRatio);
  return context;
}

const cornerOf = position => [
  (position % layout.columns) * layout.cell,
  Math.floor(position / layout.columns) * layout.cell,
];

function paint(canvas, rows, view) {
  const {id} = state.cluster.partitions,
    width = canvas.clientWidth,
    styles = rows.map(styleOf(canvas, view));
  const paintKey = [width, devicePixelRatio, rows.map(row => id[row]), styles.map(x => x.fill)].join();
  if (layout.canvas === canvas && layout.paintKey === paintKey) return;
  const cell = Math.max(6, Math.min(44, Math.floor(Math.sqrt((width * 200) / rows.length))));
  layout = {
    canvas,
    paintKey,
    cell,
    columns: Math.max(1, Math.floor(width / cell)),
    size: cell - (cell > 24 ? 4 : cell > 10 ? 2 : 1),
  };
  const context = prepare(canvas, width, Math.ceil(rows.length / layout.columns) * cell);
  Object.assign(context, {font: '500 12px system-ui, sans-serif', textAlign: 'center', textBaseline: 'middle'});
  rows.forEach((row, position) =>
    paintCell(context, styles[position], ...cornerOf(position), layout.size, cell >= 32 ? id[row] : null),
  );
}

function place(mark, position) {
  const [left, top, side] = [...cornerOf(position), layout.size].map(x => x + 'px');
  Object.assign(mark.style, {left, top, width: side, height: side});
}

/** Each problem also has a shape: a dot, a triangle or a cross. */
function paintCell(context, {tone, fill, ink}, x, y, size, label = null) {
  context.fillStyle = fill;
  context.beginPath();
  if (size > 8) context.roundRect(x, y, size, size, size > 20 ? 5 : 2);
  else context.rect(x, y, size, size);
  context.fill();
  if (label === null && !['notice', 'warning', 'critical'].includes(tone)) return;
  Object.assign(context, {fillStyle: ink, strokeStyle: ink, lineWidth: size > 8 ? 1.5 : 1});
  if (label !== null) context.fillText(label, x + size / 2, y + size / 2 + 1, size - 4);
  const side = label === null ? size / 2 : 6,
    left = x + (label === null ? size / 4 : size - 10),
    top = y + (label === null ? size / 4 : 4);
  context.beginPath();
  if (tone === 'notice') context.arc(left + side / 2, top + side / 2, side / 2, 0, 2 * Math.PI);
  if (tone === 'warning')
    [
      [0.5, 0],
      [1, 1],
      [0, 1],
    ].forEach(([i, j]) => context.lineTo(left + i * side, top + j * side));
  if (tone === 'critical')
    [0, side].forEach(i => {
      context.moveTo(left + i, top);
      context.lineTo(left + side - i, top + side);
    });
  if (tone === 'critical') context.stroke();
  else context.fill();
}
