// Shared components. A tone (good, notice, warning, critical, unknown) is a colour, always with a shape and a label.
import {actorPatterns, mayInspect, state} from './api.js';
import {address, setQuery, h, linkTo} from './dom.js';
import * as format from './format.js';

export const icon = tone => h('span.icon', {class: tone, 'aria-hidden': true});
export const badge = (tone, text) => h('span.badge', {class: tone}, icon(tone), text);
export const empty = text => h('p.empty', text);
export const note = (tone, ...content) => h('.note', {class: tone}, icon(tone), h('div', content));
export const button = (text, onclick, attributes = {}) => h('button', {type: 'button', onclick, ...attributes}, text);

export const card = (id, title, tools, ...content) =>
  h('section.card', {id}, title && h('.head', h('h2', title), tools && h('.tools', tools)), content);

/** `breadcrumbs`: [text, link] for each parent view. */
export const heading = (breadcrumbs, title, ...tools) =>
  h(
    '.heading',
    h(
      'div',
      breadcrumbs.length > 0 &&
        h(
          '.breadcrumbs',
          breadcrumbs.map(([text, href]) => [h('a', {href}, text), ' / ']),
        ),
      h('h1', title),
    ),
    h('.tools', tools),
  );

/** `rows`: [name, value], or false. */
export const facts = rows =>
  h(
    'dl.facts',
    rows.filter(Boolean).map(([name, value]) => h('div', h('dt', name), h('dd', value))),
  );

/** A column has a `title`, a function `cell`, and optionally a `class` and a `head`. On a phone, a table of the kind "stacked"
 * shows each row as a block, and other tables hide the columns of the class "wide". */
export function table(kind, columns, rows, keyOf) {
  return h(
    '.scroll',
    h(
      'table',
      {class: kind},
      h(
        'thead',
        h(
          'tr',
          columns.map(x => x.head ?? h('th', {scope: 'col', class: x.class, title: x.help}, x.title)),
        ),
      ),
      h(
        'tbody',
        rows.map(row =>
          h(
            'tr',
            {key: keyOf?.(row)},
            columns.map(x => h('td', {class: x.class, 'data-title': x.title}, x.cell(row))),
          ),
        ),
      ),
    ),
  );
}

/** Binds options [value, text] to a URL parameter. Returns the selected value and the toggle buttons. */
export function choice(name, label, options) {
  const [chosen] = options.find(([value]) => value === address().query[name]) ?? options[0];
  return [
    chosen,
    h(
      '.choice',
      {role: 'group', 'aria-label': label},
      options.map(([value, text]) =>
        button(text, () => setQuery({[name]: value, page: null, after: null}), {'aria-pressed': value === chosen}),
      ),
    ),
  ];
}

export const select = (label, value, options, onchange) =>
  h(
    'select',
    {'aria-label': label, value, onchange: event => onchange(event.target.value)},
    options.map(([value, text]) => h('option', {value}, text)),
  );

const pageRows = 50;

/** Returns the rows of the current page, and the pager. */
export function paged(rows) {
  const last = Math.max(1, Math.ceil(rows.length / pageRows));
  const page = Math.min(last, Math.max(1, Math.floor(address().query.page) || 1)),
    first = (page - 1) * pageRows;
  const shown = rows.slice(first, first + pageRows);
  const turn = (text, to) => button(text, () => setQuery({page: to}), {disabled: to < 1 || to > last});
  return [
    shown,
    last > 1 &&
      h(
        '.pager',
        `${format.number(first + 1)} to ${format.number(first + shown.length)} of ${format.number(rows.length)}`,
        turn('Previous', page - 1),
        turn('Next', page + 1),
      ),
  ];
}

/** Pager for a server-paginated list. `after` is the cursor of the next page, or null on the last one. */
export function cursorPager(after, parameter = 'after') {
  const {parts, query} = address();
  return (
    (after || query[parameter]) &&
    h(
      '.pager',
      query[parameter] && h('a.button', {href: linkTo(parts, {...query, [parameter]: null})}, 'First page'),
      after && h('a.button', {href: linkTo(parts, {...query, [parameter]: after})}, 'Next'),
    )
  );
}

/** Draws the result of `monitor`. */
export function loaded({data, error}, draw) {
  if (error && !(data && state.isStale))
    return h('.inset', note(error.status === 404 ? 'unknown' : 'warning', error.message));
  return data ? draw(data) : empty(state.isStale ? 'The node does not respond.' : 'Loading …');
}

// -- cluster components -----------------------------------------------------------------------------------------------

export const nameOf = member => member.name || String(member.id);
export const nodeLink = name => (name ? h('a', {href: linkTo(['nodes', name])}, name) : '–');
export const partitionLink = (id, text = id) => h('a', {href: linkTo(['partitions', id])}, text);
/** For a string of the application, which arrives as an object if it is not UTF-8. */
export const textOf = value => (typeof value === 'string' ? value : `base64 ${value.base64}`);
const mayInspectType = type => mayInspect(actorPatterns().filter(x => x.split('/')[0] === type));
export const typeLink = type => (mayInspectType(type) ? h('a', {href: linkTo(['actors', type])}, type) : type);
export const actorLink = ({type, name}, text = `${type} ${textOf(name)}`) =>
  typeof name === 'string' && mayInspectType(type) ? h('a', {href: linkTo(['actors', type, name])}, text) : text;
export const consoleLink = (member, text) =>
  h('a', {href: `${location.protocol}//${member.http_address}/${location.hash}`}, text);
export const since = ms => `since ${format.dateTime(ms)} (${format.duration(state.cluster.time_ms - ms)})`;

/** Tone and label for each value of `health_names`. */
const partitionHealth = {
  good: ['good', 'Healthy'],
  idle: ['good', 'Healthy'],
  changing: ['notice', 'Changing'],
  lagging: ['warning', 'Lagging'],
  degraded: ['warning', 'Voter missing'],
  failed: ['warning', 'Replica stopped'],
  stalled: ['critical', 'No writes'],
  no_leader: ['critical', 'No leader'],
  no_majority: ['critical', 'No majority'],
};

/** `row`: a position in the columns of `cluster.partitions`. */
export function healthOf(row) {
  const name = state.cluster.health_names[state.cluster.partitions.health[row]];
  return partitionHealth[name] ?? ['unknown', format.words(name)];
}

export function leaderOf(row) {
  const member = state.cluster.members[state.cluster.partitions.leader[row]];
  return member ? nameOf(member) : null;
}

/** Marks up commands, which start after a colon and run to the end of the sentence. */
export const withCommands = text =>
  text.split(/(?<=: )(kommanderctl .*?)(?=[.,;] |\.?$)/).map((part, i) => (i % 2 ? h('code', part) : part));

export const findingList = findings =>
  h(
    'ul.findings',
    findings.map(x =>
      h(
        'li',
        {class: x.severity},
        h('.kind', badge(x.severity, format.words(x.severity)), x.since_ms ? h('span.dim', since(x.since_ms)) : null),
        h(
          'div',
          h('p.problem', x.text),
          h('p', withCommands(x.remedy)),
          h(
            'p.links',
            x.actor_name && h('strong', actorLink({type: x.actor_type, name: x.actor_name})),
            x.node && h('a', {href: linkTo(['nodes', x.node])}, 'Node ', x.node),
            x.partitions.length === 1 && partitionLink(x.partitions[0], 'Partition ' + x.partitions[0]),
            x.partitions.length > 1 &&
              h('a', {href: linkTo(['partitions'], {show: 'problems'})}, 'Partitions with problems'),
          ),
        ),
      ),
    ),
  );
