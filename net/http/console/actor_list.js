// The actors of one type with their states: all of them by name, or those that an index finds.
import {reload, state, watch} from './api.js';
import {h, linkTo, queryOf} from './dom.js';
import * as format from './format.js';
import {actorLink, card, cursorPager, empty, loaded, note, select, table, textOf} from './components.js';

const pageRows = 50;
const backfillRefreshSeconds = 2;

// Later pages reuse the node's query string verbatim, because names may not be valid UTF-8.
export const pageOf = (path, first, after) => watch(path + (after ? '?' + after : queryOf({...first, limit: pageRows})));
export const nextOf = ({next}) => cursorPager(next && next.slice(next.indexOf('?') + 1));

const pathOf = (route, ...parts) => `/v1/${route}/` + parts.map(encodeURIComponent).join('/');
const isBuilding = index => index.ready_partitions < index.partitions;
const problem = text => h('.inset', note('warning', text));

/** The address holds the filter: `index`, `where.FIELD` for each value, `from`, `until` and `order`. */
export function actorList(type, query) {
  const counts = watch('/v1/actors');
  if (!counts.data && !counts.error) return card('names', null, null, loaded(counts));
  // An index without fields is one that no running release declares, so no node can query it.
  const indexes = counts.data?.types.find(x => x.type === type)?.indexes.filter(x => x.fields.length > 0) ?? [];
  if (indexes.some(isBuilding)) watch('/v1/actors', backfillRefreshSeconds);
  const chosen = indexes.find(x => x.name === query.index);
  const rows = () => {
    if (chosen) return foundActors(type, chosen, query);
    if (query.index) return loaded(counts, () => problem(`The type ${type} has no index ${query.index}.`));
    return loaded(pageOf(pathOf('actors', type), {}, query.after), page => [
      page.names.length === 0 ? empty('This page has no actor.') : actorTable(type, page.names),
      nextOf(page),
    ]);
  };
  return [
    indexes.length > 0 && filterCard(type, indexes, chosen, query),
    card('names', null, null, rows()),
  ];
}

// -- the filter -------------------------------------------------------------------------------------------------------

function filterCard(type, indexes, chosen, query) {
  const options = [['', 'All actors, by name'], ...indexes.map(x => [x.name, `${x.name} (${x.fields.join(', ')})`])];
  const choose = index => (location.hash = linkTo(['actors', type], {index}));
  return card(
    'filter',
    'Find by index',
    select('Index', chosen?.name ?? '', options, choose),
    h('.inset.value', indexes.filter(isBuilding).map(backfillNote), chosen && conditionForm(type, chosen, query)),
  );
}

const backfillNote = index =>
  note(
    'notice',
    h('strong', `The index ${index.name} is being built: `),
    `${format.number(index.ready_partitions)} of ${format.pluralize(index.partitions, 'partition')} done, `,
    `${format.pluralize(index.entries, 'entry', 'entries')} so far. If this stalls, see the findings on the `,
    h('a', {href: '#/'}, 'overview'),
    '.',
  );

function conditionForm(type, index, query) {
  const onsubmit = event => {
    event.preventDefault();
    const link = linkTo(['actors', type], {index: index.name, ...Object.fromEntries(new FormData(event.target))});
    if (link === location.hash) reload();
    else location.hash = link;
  };
  const input = (label, name) =>
    h('label', h('span', label), h('input', {name, value: query[name], autocapitalize: 'off'}));
  const orders = [h('option', {value: ''}, 'Ascending'), h('option', {value: 'descending'}, 'Descending')];
  return [
    h(
      'form.condition',
      {key: index.name, onsubmit},
      index.fields.map(field => input(field, 'where.' + field)),
      input('From (inclusive)', 'from'),
      input('Until (exclusive)', 'until'),
      h('label', h('span', 'Order'), h('select', {name: 'order', value: query.order}, orders)),
      h('button.main', 'Find'),
    ),
    h(
      'p.dim',
      'Fill in the fields from the left. From, Until and Order apply to the first empty one. ',
      'Write a time as 2030-01-31T12:00:00Z.',
    ),
  ];
}

// -- the rows ---------------------------------------------------------------------------------------------------------

function foundActors(type, index, query) {
  if (isBuilding(index)) return empty('The actors appear here once the index is built.');
  const valueOf = field => query['where.' + field];
  const given = index.fields.filter(valueOf);
  const firstEmpty = index.fields.find(field => !valueOf(field));
  const afterGap = given.find((field, i) => field !== index.fields[i]);
  if (afterGap) return problem(`A value for ${afterGap} needs one for ${firstEmpty} too.`);
  if (!firstEmpty && (query.from || query.until))
    return problem(`From and Until need an empty field to apply to. Clear ${given.at(-1)}, or clear them.`);
  const found = watch(pathOf('actor-queries', type, index.name), Infinity, {
    where: Object.fromEntries(given.map(field => [field, valueOf(field)])),
    from: query.from,
    until: query.until,
    reverse: query.order === 'descending',
    after: query.after,
    limit: pageRows,
  });
  return loaded(found, ({actors, next}) => {
    const names = actors.map(x => x.name);
    return [names.length === 0 ? empty('No actor matches.') : actorTable(type, names), cursorPager(next)];
  });
}

function actorTable(type, names) {
  const states = watch(pathOf('actor-states', type), Infinity, {names});
  if (!states.data && !states.error) return loaded(states);
  const summaries = new Map(states.data?.actors.map(x => [JSON.stringify(x.name), x]));
  const summaryOf = name => summaries.get(JSON.stringify(name));
  const nameColumn = {title: 'Name', class: 'name', cell: name => actorLink({type, name}, textOf(name))};
  // One partition that does not respond fails all states. The names still lead to the other actors.
  if (states.error) return [problem('The states are unavailable. ' + states.error.message), table('', [nameColumn], names)];
  return table(
    'stacked items',
    [
      nameColumn,
      {title: 'Last change', class: 'time', cell: name => lastChangeCell(summaryOf(name)?.changed_at_ms)},
      {title: 'State', class: 'text', cell: name => stateCell(summaryOf(name))},
    ],
    names,
  );
}

const lastChangeCell = ms =>
  ms ? [format.dateTime(ms), h('span.dim', ` (${format.duration(state.cluster.time_ms - ms)} ago)`)] : '–';

function stateCell(summary) {
  if (!summary) return h('span.dim', 'no state');
  return summary.state ? h('.json', format.json(summary.state, Infinity)) : h('span.dim', textOf(summary.state_error));
}
