// Durable actor browser: types, their actors, dead letters and other problems.
import {actorPage} from './actor.js';
import {actorList, nextOf, pageOf} from './actor_list.js';
import {reload, state, watch} from './api.js';
import {h, linkTo} from './dom.js';
import * as format from './format.js';
import {
  actorLink,
  badge,
  button,
  card,
  choice,
  empty,
  heading,
  loaded,
  note,
  table,
  textOf,
  typeLink,
} from './components.js';
import {problemButtons, repairActions, repairCard} from './repairs.js';

const top = ['Actors', '#/actors'];
const reloadButton = () => button('Reload', reload);

const suspensionNote = (subject, reason) => note('warning', h('strong', subject, ' is suspended: '), textOf(reason));
const typeSuspensions = only =>
  watch('/v1/actors')
    .data?.types.filter(x => !only || x.type === only)
    .flatMap(({type, suspended_handlers: all}) =>
      all.map(x =>
        suspensionNote([x.handler ? `The handler ${x.handler} of ` : 'The type ', typeLink(type)], x.reason),
      ),
    );

export function actorsView([type, name], query) {
  if (name) return actorPage(type, name, query);
  if (type) return typePage(type, query);
  const count = (field, isProblem) => ({
    title: format.words(field),
    class: 'number',
    cell: x => (isProblem && x[field] > 0 ? badge('warning', format.number(x[field])) : format.number(x[field])),
  });
  const waits = (field, oldest) => ({
    ...count(field, false),
    cell: x => [
      format.number(x[field]),
      x[oldest] &&
        h(
          'p.dim',
          actorLink({type: x.type, name: x[oldest].actor}, 'oldest'),
          ': ' + format.duration(state.cluster.time_ms - x[oldest].time_ms),
        ),
    ],
  });
  return [
    heading([], 'Durable actors', reloadButton()),
    typeSuspensions(),
    card(
      'types',
      'Types',
      null,
      loaded(watch('/v1/actors'), ({types}) =>
        types.length === 0
          ? empty('No actor has a state yet.')
          : table(
              'stacked',
              [
                {title: 'Type', class: 'name', cell: x => typeLink(x.type)},
                ...['actors', 'outbox', 'timers', 'effects'].map(x => count(x, false)),
                waits('asks', 'oldest_ask'),
                waits('promises', 'oldest_promise'),
                ...['dead_letters', 'failing_effects', 'waiting_messages', 'waiting_timers'].map(x => count(x, true)),
                count('suspended', true),
              ],
              types,
              x => x.type,
            ),
      ),
    ),
    problemCard(query),
  ];
}

function typePage(type, query) {
  const onsubmit = event => {
    event.preventDefault();
    location.hash = linkTo(['actors', type, event.target.elements.actor.value]);
  };
  return [
    heading([top], type, reloadButton()),
    typeSuspensions(type),
    h(
      'form.filters',
      {onsubmit},
      h('input', {
        name: 'actor',
        required: true,
        placeholder: 'Name',
        'aria-label': 'Name of an actor',
        autocapitalize: 'off',
      }),
      h('button', 'Open'),
    ),
    actorList(type, query),
    repairCard(repairActions([type])),
  ];
}

function problemCard(query) {
  const [kind, buttons] = choice('kind', 'Kind of the problems', [
    ['', 'All'],
    ['dead_letter', 'Dead letters'],
    ['suspended_actor', 'Suspended'],
  ]);
  return card(
    'problems',
    'Problems',
    buttons,
    loaded(pageOf('/v1/actor-problems', {kind}, query.after), page => [
      page.problems.length === 0
        ? empty('There is no such problem.')
        : h('ul.findings', page.problems.map(problemItem)),
      nextOf(page),
    ]),
  );
}

function problemItem(problem) {
  const isSuspension = problem.kind === 'suspended_actor';
  const hasReceiver = !isSuspension && problem.receiver.type !== '';
  const attempts = !isSuspension && ', ' + format.pluralize(problem.attempts, 'attempt');
  return h(
    'li',
    {key: problem.id},
    h(
      '.kind',
      badge('warning', format.words(problem.kind)),
      h('span.dim', format.dateTime(problem.time_ms || null), attempts),
    ),
    h(
      'div',
      h(
        'p.problem',
        !isSuspension && [problem.message, ' from '],
        actorLink(problem.actor),
        hasReceiver && [' to ', actorLink(problem.receiver)],
      ),
      h('p', textOf(problem.reason)),
      problem.content && h('pre', JSON.stringify(problem.content)),
      problemButtons(problem.kind, {problem: problem.id, message: problem.message, content: problem.content}),
    ),
  );
}
