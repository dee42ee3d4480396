// Durable actor browser: types, names, states, dead letters and other problems.
import {actionButton, collapsed, riskOfWrite} from './actions.js';
import {actorPatterns, fetchJson, may, mayRead, post, reload, watch} from './api.js';
import {h, linkTo, queryOf} from './dom.js';
import * as format from './format.js';
import {badge, button, card, choice, cursorPager, empty, facts, heading, loaded, note, table} from './components.js';
import {repairCard} from './repairs.js';

const top = ['Actors', '#/actors'];
const pathOf = (...parts) => '/v1/actors/' + parts.map(encodeURIComponent).join('/');
const reloadButton = () => button('Reload', reload);

// Later pages reuse the node's query string verbatim, because names may not be valid UTF-8.
const pageOf = (path, first, after) => watch(path + (after ? '?' + after : queryOf({...first, limit: 50})));
const nextOf = ({next}) => cursorPager(next && next.slice(next.indexOf('?') + 1));
const textOf = value => (typeof value === 'string' ? value : `base64 ${value.base64}`);
const actorLink = ({type, name}, text) =>
  typeof name === 'string' ? h('a', {href: linkTo(['actors', type, name])}, text) : text;
const typeLink = type =>
  mayRead(actorPatterns().filter(x => x.split('/')[0] === type))
    ? h('a', {href: linkTo(['actors', type])}, type)
    : type;
const idLink = actor => actorLink(actor, `${actor.type} ${textOf(actor.name)}`);

const suspensionNote = (subject, reason) => note('warning', h('strong', subject, ' is suspended: '), textOf(reason));
const typeSuspensions = only =>
  watch('/v1/actors')
    .data?.types.filter(x => !only || x.type === only)
    .flatMap(({type, suspended_handlers: all}) =>
      all.map(x => suspensionNote([x.handler ? `The handler ${x.handler} of ` : 'The type ', typeLink(type)], x.reason)),
    );

export function actorsView([type, name], query) {
  if (name) return actorPage(type, name);
  if (type) return typePage(type, query);
  const count = (field, isProblem) => ({
    title: format.words(field),
    class: 'number',
    cell: x => (isProblem && x[field] > 0 ? badge('warning', format.number(x[field])) : format.number(x[field])),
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
    card(
      'names',
      null,
      null,
      loaded(pageOf(pathOf(type), {}, query.after), page => [
        page.names.length === 0
          ? empty('This page has no actor.')
          : table(
              '',
              [{title: 'Name', class: 'text', cell: name => actorLink({type, name}, textOf(name))}],
              page.names,
            ),
        nextOf(page),
      ]),
    ),
    repairCard([type]),
  ];
}

function actorPage(type, name) {
  const {data, error} = watch(pathOf(type, name));
  return [
    heading([top, [type, linkTo(['actors', type])]], name, reloadButton()),
    !error && typeof data?.suspension === 'string' && suspensionNote('This actor', data.suspension),
    card(
      'actor',
      null,
      null,
      loaded({data, error}, actor => [
        facts([
          ['Size of the state', format.size(actor.state_bytes)],
          ['Undelivered messages', format.number(actor.outbox)],
          ['Timers', format.number(actor.timers)],
          ['Version', actor.version],
        ]),
        actor.state
          ? h('.inset', h('pre', {tabindex: 0}, JSON.stringify(actor.state, null, 2)))
          : empty('The actor has no state: no message has changed it, or it was destroyed.'),
      ]),
    ),
    (data || error) && repairCard([type, name], error ? (error.status === 404 ? '0' : null) : data.version),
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
  const path = '/v1/actor-problems/' + encodeURIComponent(problem.id),
    kind = problem.kind.replace('_', ' ');
  const retry = {
    title: `Retry the ${kind}`,
    verb: 'Retry',
    risk: () =>
      riskOfWrite(`The leader tries "${problem.message}" again now. If the cause remains, the problem returns.`),
    run: async () => {
      await post(path + '/retry');
      return 'The leader tries it again.';
    },
  };
  const remove = {
    title: `Delete the ${kind}`,
    verb: 'Delete',
    risk: () =>
      riskOfWrite(`"${problem.message}" is deleted permanently.`, 'delete', [
        'No actor learns of it. A transfer that has left its sender never arrives.',
      ]),
    run: async () => {
      await fetchJson(path, {method: 'DELETE'});
      return `The ${kind} is deleted.`;
    },
  };
  const resume = {
    title: 'Resume the actor',
    verb: 'Resume',
    risk: () => riskOfWrite('Its handlers run again. If the bug remains, it can hang or crash a node once more.'),
    run: () => post(path + '/retry').then(() => 'Waiting messages arrive within 10 s.'),
  };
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
        idLink(problem.actor),
        hasReceiver && [' to ', idLink(problem.receiver)],
      ),
      h('p', textOf(problem.reason)),
      problem.content && h('pre', JSON.stringify(problem.content)),
      isSuspension && may('administer') && h('.tools', actionButton('Resume', resume)),
      !isSuspension &&
        may('write') &&
        h('.tools', actionButton('Retry', retry), collapsed(actionButton('Delete', remove, {class: 'danger'}))),
    ),
  );
}
